"""The chart, the dashboards and the files of other Kubernetes tools."""
