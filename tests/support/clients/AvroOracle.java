// Java's side of tests/interop/registry/avro_oracle.py, which describes the files.
// Usage: java -cp JARS AvroOracle.java QUESTIONS ANSWERS [PAIRS SEED]
// With PAIRS it writes the questions itself, until so many pairs have been compared. Otherwise it reads them.
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.JsonNodeFactory;
import com.fasterxml.jackson.databind.node.ObjectNode;
import com.fasterxml.jackson.databind.util.RawValue;
import java.io.Writer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import org.apache.avro.AvroRuntimeException;
import org.apache.avro.NameValidator;
import org.apache.avro.Schema;
import org.apache.avro.SchemaCompatibility;

public final class AvroOracle {
    static final String UNIT = "\u001f";
    static final String END = "\u001e";
    // NO_VALIDATION would also let through a symbol that is no string, on which a comparison then fails.
    static final NameValidator ANY_STRING = new NameValidator() {
        @Override
        public Result validate(String name) {
            return name == null ? new Result("Null name") : OK;
        }
    };

    public static void main(String[] arguments) throws Exception {
        Path questions = Path.of(arguments[0]);
        try (Writer answers = Files.newBufferedWriter(Path.of(arguments[1]))) {
            if (arguments.length == 2) {
                for (String question : Files.readString(questions).split(END)) {
                    answer(List.of(question.split(UNIT, -1)), answers);
                }
                return;
            }
            Random random = new Random(Long.parseLong(arguments[3]));
            try (Writer out = Files.newBufferedWriter(questions)) {
                for (int left = Integer.parseInt(arguments[2]); left > 0; ) {
                    List<String> question = new Generator(random).question();
                    out.write(String.join(UNIT, question) + END);
                    left -= answer(question, answers) ? 1 : 0;
                }
            }
        }
    }

    record Parsed(Schema schema, String text) {}

    static Schema.Parser parserOf(List<String> question, boolean isStored) {
        Schema.Parser parser = new Schema.Parser(isStored ? ANY_STRING : NameValidator.UTF_VALIDATOR).setValidateDefaults(!isStored);
        question.subList(3, question.size()).forEach(parser::parse);
        return parser;
    }

    @SuppressWarnings("deprecation")
    static Parsed parse(List<String> question, int which) {
        try {
            Schema.Parser parser = parserOf(question, question.get(0).equals("stored"));
            List<Schema> referenced = new ArrayList<>(parser.getTypes().values());
            Schema schema = parser.parse(question.get(which));
            String text = schema.toString(referenced, false);
            try {
                parserOf(question, true).parse(text);
            } catch (RuntimeException error) {
                return new Parsed(null, "!unreadable");
            }
            return new Parsed(schema, text);
        } catch (RuntimeException | StackOverflowError error) {
            return new Parsed(null, "!" + error.toString().replaceAll("\\p{Cntrl}", " "));
        }
    }

    static String verdict(Schema reader, Schema writer) {
        if (reader == null || writer == null) {
            return "-";
        }
        try {
            var found = SchemaCompatibility.checkReaderWriterCompatibility(reader, writer).getResult().getIncompatibilities();
            return found.isEmpty() ? "yes" : "no " + found.get(0).getType();
        } catch (AvroRuntimeException error) {
            return error.getMessage().contains("matches multiple fields") ? "no AMBIGUOUS_FIELD_ALIAS" : "!" + error;
        }
    }

    static boolean answer(List<String> question, Writer out) throws Exception {
        Parsed a = parse(question, 1);
        Parsed b = parse(question, 2);
        out.write(String.join(UNIT, a.text, b.text, verdict(a.schema, b.schema), verdict(b.schema, a.schema)) + END);
        return a.schema != null && b.schema != null;
    }

    // Makes a schema, and a second one by a few changes. Names come from small sets, so that they meet. Some schemas are wrong.
    static final class Generator {
        static final JsonNodeFactory JSON = JsonNodeFactory.instance;
        static final String[] PRIMITIVES = {"null", "boolean", "int", "long", "float", "double", "bytes", "string"};
        static final String[] NAMES = {"A", "B", "C", "D", "E", "F", "G", "H", "I", "J", "K", "L", "_m1", "\u00c4\u540d", "map", "error"};
        static final String[] SPACES = {"", "a", "a", "b", "a.b"};
        static final String[] FIELDS = {"f", "g", "h", "i", "j", "k", "l", "m", "type", "\u00e9"};
        static final String[] KEYS = {"type", "name", "namespace", "doc", "fields", "symbols", "items", "values", "size", "aliases",
            "default", "order"};
        static final String[] VALUES = {"null", "true", "0", "-0", "7", "-1", "2147483648", "9223372036854775807", "1.50", "1e3", "-0.0",
            "1E-4", "12345678.9", "0.001", "\"\"", "\"A\"", "\"1.5\"", "\"NaN\"", "\"-Infinity\"", "\"a-b\"", "\"9a\"", "\"\\u20ac\"",
            "\"\\u001f\\n\\/\\\"\\\\\\u007f\\ud83d\\ude00\"", "[]", "{}", "[1, \"x\"]", "{\"z\": 1, \"f\": [2.0], \"z\": null}",
            "/* comment */ 1", "\"int\""};

        final Random random;
        final List<String> defined = new ArrayList<>();
        boolean isCareful;

        Generator(Random random) {
            this.random = random;
        }

        boolean oneIn(int count) {
            return random.nextInt(count) == 0;
        }

        String pick(String... words) {
            return words[random.nextInt(words.length)];
        }

        JsonNode raw(String text) {
            return JSON.rawValueNode(new RawValue(text));
        }

        List<String> question() {
            List<String> references = new ArrayList<>();
            isCareful = true;  // We check references less than Java does.
            while (references.size() < 2 && oneIn(6)) {
                references.add(named(pick("record", "enum", "fixed"), "", 1).toString());
            }
            isCareful = false;
            int depth = 1 + random.nextInt(3);
            JsonNode first = oneIn(4) ? type("", depth) : named("record", "", depth);
            ArrayNode second = JSON.arrayNode().add(first.deepCopy());
            for (int changes = 1 + random.nextInt(3); changes > 0; changes--) {
                change(second);
            }
            List<String> question = new ArrayList<>(List.of(oneIn(10) ? "stored" : "fresh", first.toString(), second.get(0).toString()));
            question.addAll(references);
            return question;
        }

        JsonNode type(String space, int depth) {
            switch (random.nextInt(depth > 0 ? 14 : 7)) {
                case 0, 1, 2:
                    return JSON.textNode(pick(PRIMITIVES));
                case 3:
                    return decorated(JSON.objectNode().put("type", pick(PRIMITIVES)));
                case 4, 5:
                    if (defined.isEmpty()) {
                        return JSON.textNode("string");
                    }
                    String full = defined.get(random.nextInt(defined.size()));
                    String name = full.startsWith(space + ".") && !isCareful && oneIn(2) ? full.substring(space.length() + 1) : full;
                    return oneIn(10) && !isCareful ? JSON.objectNode().put("type", name) : JSON.textNode(name);
                case 6:
                    return named(pick("enum", "enum", "fixed"), space, 0);
                case 7:
                    return decorated(JSON.objectNode().put("type", "array").set("items", type(space, depth - 1)));
                case 8:
                    return decorated(JSON.objectNode().put("type", "map").set("values", type(space, depth - 1)));
                case 9, 10, 11:
                    ArrayNode union = oneIn(2) ? JSON.arrayNode().add("null") : JSON.arrayNode();
                    for (int count = isCareful ? 0 : 1 + random.nextInt(3); count > 0; count--) {
                        JsonNode branch = type(space, depth - 1);
                        if (!branch.isArray() && !union.toString().contains(branch.toString())) {
                            union.add(branch);
                        }
                    }
                    return union;
                default:
                    return named(oneIn(20) ? "error" : "record", space, depth - 1);
            }
        }

        ObjectNode named(String kind, String outer, int depth) {
            String space = isCareful ? pick("a", "b") : oneIn(3) ? pick(SPACES) : outer;
            String prefix = space.isEmpty() ? "" : space + ".";
            String name = pick(NAMES);
            while (defined.contains(prefix + name)) {
                name = pick(NAMES) + random.nextInt(10);
            }
            defined.add(prefix + name);
            ObjectNode type = decorated(JSON.objectNode()).put("name", name).put("type", kind);
            if (!space.isEmpty() && oneIn(3)) {
                type.put("name", prefix + name);
            } else if (!space.equals(outer) || oneIn(3)) {
                type.put("namespace", space);
            }
            if (oneIn(6)) {
                type.putArray("aliases").add(pick(NAMES)).add(pick(SPACES) + "." + pick(NAMES));
            }
            if (kind.equals("fixed")) {
                return type.put("size", random.nextInt(3));
            }
            ArrayNode members = type.putArray(kind.equals("enum") ? "symbols" : "fields");
            for (int at = random.nextInt(5), count = random.nextInt(5); count > 0; count--, at++) {
                members.add(kind.equals("enum") ? JSON.textNode(NAMES[at]) : field(FIELDS[at], space, depth));
            }
            return kind.equals("enum") && !members.isEmpty() && oneIn(3) ? type.set("default", members.get(0)) : type;
        }

        ObjectNode field(String name, String space, int depth) {
            JsonNode type = type(space, depth);
            ObjectNode field = decorated(JSON.objectNode().set("type", type)).put("name", name);
            String value = oneIn(2) ? valueOf(type) : null;
            if (value != null) {
                field.set("default", raw(value));
            }
            if (oneIn(10)) {
                field.put("order", pick("ascending", "descending", "Ignore"));
            }
            if (oneIn(20)) {
                field.putArray("aliases").add(pick(FIELDS)).add(pick("old", "not-a-name"));
            }
            return field;
        }

        // A value of the type, or null if that takes a look-up.
        String valueOf(JsonNode type) {
            if (type == null) {
                return null;
            }
            if (type.isArray()) {
                return type.isEmpty() ? null : valueOf(type.get(random.nextInt(type.size())));
            }
            String element;
            switch (type.isObject() ? type.get("type").asText() : type.asText()) {
                case "null":
                    return "null";
                case "boolean":
                    return "false";
                case "int":
                    return pick("0", "-2147483648");
                case "long":
                    return pick("1", "-9223372036854775808");
                case "float", "double":
                    return random.nextInt(200000) / 100.0 + pick("", "0", "e-7", "E+5");
                case "bytes", "string", "enum", "fixed":
                    return pick("\"A\"", "\"\\u00ff\\u0000\"");
                case "array":
                    return "[" + ((element = valueOf(type.get("items"))) == null ? "" : element) + "]";
                case "map":
                    return !type.has("values") ? null : "{" + ((element = valueOf(type.get("values"))) == null ? "" : "\"k\":" + element) + "}";
                case "record":
                    List<String> members = new ArrayList<>();
                    for (JsonNode field : type.get("fields")) {
                        if (field.has("default") && oneIn(2)) {
                            continue;
                        }
                        if ((element = valueOf(field.get("type"))) == null) {
                            return null;
                        }
                        members.add(0, field.get("name") + ":" + element);
                    }
                    return "{" + String.join(",", members) + "}";
                default:
                    return null;
            }
        }

        ObjectNode decorated(ObjectNode object) {
            while (oneIn(5)) {
                object.set(pick("doc", "z", "connect.name", "scale", "\t"), raw(pick(VALUES)));
            }
            return oneIn(20) ? object.put("logicalType", pick("decimal", "date", "uuid")).put("precision", 2) : object;
        }

        void collect(JsonNode node, List<JsonNode> containers) {
            if (node.isContainerNode()) {
                containers.add(node);
                node.forEach(child -> collect(child, containers));
            }
        }

        void change(ArrayNode holder) {
            List<JsonNode> containers = new ArrayList<>();
            collect(holder.get(0), containers);
            if (containers.isEmpty() || oneIn(30)) {
                holder.set(0, oneIn(2) ? type("", 1) : JSON.arrayNode().add(type("", 0)).add(holder.get(0)));
            } else if (containers.get(random.nextInt(containers.size())) instanceof ObjectNode object) {
                changeObject(object);
            } else {
                containers.removeIf(JsonNode::isObject);
                changeArray((ArrayNode) containers.get(random.nextInt(containers.size())));
            }
        }

        void changeArray(ArrayNode array) {
            if (array.isEmpty() || oneIn(2)) {
                boolean hasFields = array.path(0).has("name") && !array.path(0).has("size") && !array.path(0).has("symbols")
                    && !array.path(0).has("fields");
                array.add(hasFields ? field(pick(FIELDS) + pick("", "2"), "", 1) : oneIn(2) ? JSON.textNode(pick(PRIMITIVES)) : type("", 1));
                return;
            }
            JsonNode removed = array.remove(random.nextInt(array.size()));
            if (oneIn(3)) {
                array.insert(0, removed);  // A name may now be used before its definition.
            }
        }

        void changeObject(ObjectNode object) {
            String slot = object.has("items") ? "items" : object.has("values") ? "values" : "type";
            boolean holdsType = !slot.equals("type") || object.has("name") && !object.has("fields") && !object.has("symbols")
                && !object.has("size");
            int choice = random.nextInt(12);
            if (choice == 0) {
                object.set(pick(KEYS), raw(pick(VALUES)));
            } else if (choice == 1) {
                object.remove(pick(KEYS));
            } else if (choice < 5 && object.has("name")) {
                if (!oneIn(3)) {
                    object.putArray("aliases").add(object.get("name"));
                }
                object.put("name", pick(holdsType ? FIELDS : NAMES));
            } else if (holdsType && object.has(slot)) {
                object.remove("default");
                JsonNode old = object.get(slot);
                object.set(slot, switch (random.nextInt(6)) {
                    case 0, 1 -> JSON.textNode(pick(PRIMITIVES));
                    case 2 -> JSON.arrayNode().add("null").add(old);
                    case 3 -> JSON.arrayNode().add(JSON.objectNode().put("type", "array").set("items", old.deepCopy())).add(old);
                    default -> type("", 1);
                });
                if (oneIn(8)) {
                    object.set("default", raw(pick(VALUES)));
                }
            } else if (object.has("size")) {
                object.put("size", random.nextInt(3));
            } else if (object.has("symbols")) {
                object.putArray("symbols").add("A").add("B").add(pick(NAMES));
            } else {
                decorated(object).put("namespace", pick(SPACES));
            }
        }
    }
}
