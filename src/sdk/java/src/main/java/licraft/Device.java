package licraft;

/** The identity of a device: product id and serial number. The host name is null if it stays private. */
public record Device(String pid, String sn, String hostName) {
    /** Checks that the product id and the serial number have 1 to 128 bytes. */
    public Device {
        Limits.text("product id", pid);
        Limits.text("serial number", sn);
    }

    /** A device that keeps its host name private. */
    public Device(String pid, String sn) {
        this(pid, sn, null);
    }

    Json udi() {
        return Json.of("pid", pid, "sn", sn);
    }
}
