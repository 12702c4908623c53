package licraft;

import java.math.BigInteger;
import java.net.InetAddress;
import java.net.UnknownHostException;

/** A range of IP addresses that have {@code bits} bits and share the first {@code prefix} of them. */
record Subnet(BigInteger address, int bits, int prefix) {
    private static final String OCTET = "(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)";
    private static final String FORM = "((" + OCTET + "\\.){3}" + OCTET + "|[0-9a-f]*:[0-9a-f:.]+)(/\\d{1,3})?";

    /** Reads a subnet or a single address in lower case. Null for anything else: it never resolves a name. */
    static Subnet parse(String text) {
        if (!text.matches(FORM)) return null;
        String[] parts = text.split("/");
        byte[] address;
        try {
            address = InetAddress.getByName(text.contains(":") ? "[" + parts[0] + "]" : parts[0]).getAddress();
        } catch (UnknownHostException e) {
            return null;
        }
        int bits = address.length * Byte.SIZE;
        int prefix = parts.length == 1 ? bits : Integer.parseInt(parts[1]);
        return prefix > bits ? null : new Subnet(new BigInteger(1, address), bits, prefix);
    }

    boolean contains(String host) {
        Subnet other = parse(host);
        return other != null && other.bits == bits && address.xor(other.address).bitLength() <= bits - prefix;
    }
}
