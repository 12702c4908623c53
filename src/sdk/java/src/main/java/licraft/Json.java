package licraft;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * An immutable JSON object. A null member is the same as none, and a missing object or list is empty.
 * Bad syntax and wrong types throw IllegalArgumentException.
 */
final class Json {
    static final Json EMPTY = new Json(Map.of());

    private final Map<String, Object> members;

    private Json(Map<String, Object> members) {
        this.members = members;
    }

    static Json of(Object... namesAndValues) {
        return EMPTY.with(namesAndValues);
    }

    static Json parse(byte[] bytes) {
        var parser = new Parser(new String(bytes, UTF_8).strip());
        if (parser.value(0) instanceof Json json && parser.at == parser.text.length()) return json;
        throw parser.error();
    }

    Json with(Object... namesAndValues) {
        var copy = new LinkedHashMap<>(members);
        for (int i = 0; i < namesAndValues.length; i += 2) {
            copy.put((String) namesAndValues[i], namesAndValues[i + 1]);
            copy.remove(namesAndValues[i], null);
        }
        return new Json(copy);
    }

    int size() {
        return members.size();
    }

    List<String> names() {
        return List.copyOf(members.keySet());
    }

    boolean isEmpty() {
        return members.isEmpty();
    }

    boolean has(String name) {
        return members.get(name) != null;
    }

    boolean is(String name, Object value) {
        return Objects.equals(members.get(name), value);
    }

    String text(String name) {
        return cast(name, members.get(name), String.class);
    }

    String text(String name, String otherwise) {
        return has(name) ? text(name) : otherwise;
    }

    long number(String name) {
        return cast(name, members.get(name), Long.class);
    }

    long number(String name, long otherwise) {
        return has(name) ? number(name) : otherwise;
    }

    <T> T value(String name, Class<T> type, T otherwise) {
        return has(name) ? cast(name, members.get(name), type) : otherwise;
    }

    Optional<Instant> instant(String name) {
        return has(name) ? Optional.of(Instant.ofEpochMilli(number(name))) : Optional.empty();
    }

    Json object(String name) {
        return has(name) ? cast(name, members.get(name), Json.class) : EMPTY;
    }

    List<Json> objects(String name) {
        return list(name, Json.class);
    }

    <T> List<T> list(String name, Class<T> type) {
        var list = new ArrayList<T>();
        if (has(name)) {
            for (Object item : cast(name, members.get(name), List.class)) list.add(cast(name, item, type));
        }
        return list;
    }

    Map<String, String> texts() {
        var texts = new HashMap<String, String>();
        for (String name : members.keySet()) texts.put(name, text(name));
        return Map.copyOf(texts);
    }

    byte[] bytes() {
        return toString().getBytes(UTF_8);
    }

    @Override
    public boolean equals(Object other) {
        return other instanceof Json json && members.equals(json.members);
    }

    @Override
    public int hashCode() {
        return members.hashCode();
    }

    @Override
    public String toString() {
        var out = new StringBuilder();
        write(this, out);
        return out.toString();
    }

    private static <T> T cast(String name, Object value, Class<T> type) {
        if (type.isInstance(value)) return type.cast(value);
        throw new IllegalArgumentException("the member " + name + " is missing or has a wrong type");
    }

    private static void write(Object value, StringBuilder out) {
        String separator = "";
        if (value instanceof Json json) {
            out.append('{');
            for (var member : json.members.entrySet()) {
                writeText(member.getKey(), out.append(separator));
                write(member.getValue(), out.append(':'));
                separator = ",";
            }
            out.append('}');
        } else if (value instanceof List<?> list) {
            out.append('[');
            for (Object item : list) {
                write(item, out.append(separator));
                separator = ",";
            }
            out.append(']');
        } else if (value instanceof String text) {
            writeText(text, out);
        } else {
            out.append(value);
        }
    }

    private static void writeText(String text, StringBuilder out) {
        int from = 0;
        out.append('"');
        for (int special; (special = plainUntil(text, from)) < text.length(); from = special + 1) {
            char c = text.charAt(special);
            out.append(text, from, special).append(c < ' ' ? "\\u" + HexFormat.of().toHexDigits(c) : "\\" + c);
        }
        out.append(text.substring(from)).append('"');
    }

    /**
     * The index of the next character that needs an escape, or the length. Most of the state is long base64 texts, and
     * a cold JVM copies them much faster in one piece.
     */
    private static int plainUntil(String text, int from) {
        int index = from;
        for (; index < text.length(); index++) {
            char c = text.charAt(index);
            if (c < ' ' || c == '"' || c == '\\') break;
        }
        return index;
    }

    private static final class Parser {
        private static final Pattern NUMBER = Pattern.compile("-?(?:0|[1-9]\\d*)((?:\\.\\d+)?(?:[eE][+-]?\\d+)?)");

        private final String text;
        private int at;

        Parser(String text) {
            this.text = text;
        }

        Object value(int depth) {
            if (depth > 128) throw error();
            if (take("{")) {
                var members = new LinkedHashMap<String, Object>();
                while (more("}", members.isEmpty())) {
                    if (!(value(depth + 1) instanceof String name) || !take(":")) throw error();
                    if (members.containsKey(name)) throw error();
                    members.put(name, value(depth + 1));
                }
                return new Json(members);
            }
            if (take("[")) {
                var items = new ArrayList<>();
                while (more("]", items.isEmpty())) items.add(value(depth + 1));
                return items;
            }
            if (take("\"")) return string();
            if (take("true")) return true;
            if (take("false")) return false;
            return take("null") ? null : number();
        }

        /** The protocol has only integers. Other numbers can be in members of later versions. */
        private Object number() {
            var number = NUMBER.matcher(text).region(at, text.length());
            if (!number.lookingAt()) throw error();
            at = number.end();
            if (number.group(1).isEmpty() && number.group().length() < 19) return Long.valueOf(number.group());
            double value = Double.parseDouble(number.group());
            return Double.isFinite(value) ? value : null;
        }

        private String string() {
            int end = plainUntil(text, at);
            if (!text.startsWith("\"", end)) return escapedString();
            String plain = text.substring(at, end);
            at = end + 1;
            return plain;
        }

        private String escapedString() {
            var out = new StringBuilder();
            for (char c; (c = next()) != '"'; out.append(c)) {
                if (c != '\\') continue;
                int escape = "\"\\/bfnrtu".indexOf(next());
                if (escape < 0) throw error();
                c = escape < 8 ? "\"\\/\b\f\n\r\t".charAt(escape)
                        : (char) HexFormat.fromHexDigits("" + next() + next() + next() + next());
            }
            // UTF-8 cannot store half a surrogate pair. A text must be the same after it was stored.
            return new String(out.toString().getBytes(UTF_8), UTF_8);
        }

        private char next() {
            if (at == text.length() || text.charAt(at) < ' ') throw error();
            return text.charAt(at++);
        }

        private boolean more(String end, boolean first) {
            if (take(end)) return false;
            if (first || take(",")) return true;
            throw error();
        }

        private boolean take(String word) {
            while (at < text.length() && " \t\r\n".indexOf(text.charAt(at)) >= 0) at++;
            boolean found = text.startsWith(word, at);
            if (found) at += word.length();
            return found;
        }

        IllegalArgumentException error() {
            return new IllegalArgumentException("the JSON is not valid at character " + at);
        }
    }
}
