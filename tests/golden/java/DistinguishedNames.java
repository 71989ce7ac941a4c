import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HexFormat;
import javax.security.auth.x500.X500Principal;

/**
 * Prints subjects in DER form, each with the name that Java, and so Kafka, gives it:
 *
 * <pre>java DistinguishedNames.java > distinguished_names.txt</pre>
 */
public class DistinguishedNames {
    static final int UTF8 = 12, NUMERIC = 18, PRINTABLE = 19, T61 = 20, IA5 = 22, UNIVERSAL = 28, BMP = 30;
    static final String CN = "550403", O = "55040a", EMAIL = "2a864886f70d010901";

    static byte[] der(int tag, byte[]... parts) {
        var content = new ByteArrayOutputStream();
        for (byte[] part : parts) content.writeBytes(part);
        var out = new ByteArrayOutputStream();
        out.write(tag);
        if (content.size() > 127) out.write(0x81);
        out.write(content.size());
        out.writeBytes(content.toByteArray());
        return out.toByteArray();
    }

    static byte[] attribute(String oid, int type, String value) throws Exception {
        String charset = type == UTF8 ? "UTF-8" : type == BMP ? "UTF-16BE" : type == UNIVERSAL ? "UTF-32BE" : "ISO-8859-1";
        return der(0x30, der(6, HexFormat.of().parseHex(oid)), der(type, value.getBytes(charset)));
    }

    static byte[] rdn(String oid, int type, String value) throws Exception {
        return der(0x31, attribute(oid, type, value));
    }

    static void print(byte[]... rdns) {
        byte[] subject = der(0x30, rdns);
        new PrintStream(System.out, true, StandardCharsets.UTF_8)
            .println(HexFormat.of().formatHex(subject) + " " + new X500Principal(subject).getName());
    }

    public static void main(String[] arguments) throws Exception {
        byte[] alice = rdn(CN, UTF8, "alice");
        print(rdn(O, UTF8, "Example"), alice, rdn(EMAIL, IA5, "alice@example.com"));
        for (int last : new int[] {4, 5, 6, 7, 8, 9, 10, 11, 12, 13, 15, 17, 41, 42, 43, 44, 46, 65, 97})
            print(rdn(String.format("5504%02x", last), PRINTABLE, "DE"), alice);
        // DC, UID, jurisdictionCountryName and an unregistered attribute
        for (String oid : new String[] {"0992268993f22c640119", "0992268993f22c640101", "2b0601040182373c020103", "2a0304"})
            print(rdn(oid, UTF8, "jo"), alice);
        for (String value : new String[] {"Acme, Inc", "a=b", "a#b", "#a", "#", "a+b", "<a>", "a;b", "\"a\"", "a\\b", "a\\",
                " a ", "  a  b  ", " ", "   ", "", "a/b@c*_'", "J\u00fcrgen", "\u65e5\u672c", "\ud83d\ude00", "x,STREET=y"})
            print(rdn(O, UTF8, value), alice);
        for (String oid : new String[] {O, EMAIL}) {
            for (int type : new int[] {UTF8, T61, BMP, UNIVERSAL}) print(rdn(oid, type, "J\u00fcrgen, #1"), alice);
            for (int type : new int[] {NUMERIC, PRINTABLE, IA5}) print(rdn(oid, type, "12 3"), alice);
        }
        print(rdn(O, UTF8, "top"), der(0x31, attribute(CN, UTF8, "a"), attribute(O, UTF8, "b")));
        print(der(0x31, attribute(O, UTF8, "b"), attribute(CN, UTF8, "alice"), attribute(EMAIL, IA5, "a@b")), alice);
    }
}
