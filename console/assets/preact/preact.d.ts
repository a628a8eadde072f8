// The part of Preact 8 that the page uses. The build embeds the library itself from Debian's package.

export interface VNode {
  readonly nodeName: unknown;
  children: Child[];
}

/** `vnode` is called with every element that `h` creates. */
export const options: { vnode?: (node: VNode) => void };

export type Child = VNode | string | number | boolean | null | undefined | Child[];

export abstract class Component<Props = object, State = object> {
  constructor(props: Props);
  props: Props;
  state: State;
  base: HTMLElement;
  setState(state: Partial<State>, done?: () => void): void;
  abstract render(): VNode;
}

export function h(tag: string, attributes: Record<string, unknown> | null, ...children: Child[]): VNode;
export function h<Props>(component: new (props: Props) => Component<Props, object>, props: NoInfer<Props> & { key?: string }): VNode;
export function render(root: VNode, parent: Element): Element;
