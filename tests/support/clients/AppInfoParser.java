package org.apache.kafka.common.utils;

/** The file connectors of Kafka 3.9 take their version from this class, which Kafka 4.4 has moved to another package. */
public class AppInfoParser {
    public static String getVersion() {
        return "3.9.2";
    }
}
