using System.Net;
using System.Runtime.InteropServices;
using System.Text;

namespace Licraft;

/// <summary>
/// Tells the C library which proxy .NET would use, such as that of Windows's settings or a PAC file. The library asks
/// only after a direct attempt at a public address has failed, because the discovery can take seconds.
/// </summary>
internal static unsafe class PlatformProxy
{
    [UnmanagedCallersOnly]
    public static void LookUp(nint url, byte* buffer, nuint size)
    {
        try
        {
            string proxy = Find(new Uri(Marshal.PtrToStringUTF8(url) ?? ""));
            Encoding.UTF8.GetBytes($"{proxy}\0", new Span<byte>(buffer, checked((int)size)));
        }
#pragma warning disable CA1031 // An exception that reaches native code ends the process.
        catch (Exception error)
#pragma warning restore CA1031
        {
            *buffer = 0;
            Background.Warn($"the system's proxy is unknown: {error.Message}");
        }
    }

    private static string Find(Uri server)
    {
        IWebProxy settings = HttpClient.DefaultProxy;
        if (settings.IsBypassed(server) || settings.GetProxy(server) is not Uri proxy || proxy == server)
        {
            return "";
        }
        string login = settings.Credentials?.GetCredential(proxy, "Basic") is { UserName.Length: > 0 } credential
            ? Login(credential)
            : proxy.UserInfo;
        return $"{proxy.Scheme}://{login}{(login.Length > 0 ? "@" : "")}{proxy.Host}:{proxy.Port}";
    }

    /// <summary>.NET splits <c>CORP\ann</c> into a domain and a name, but the proxy needs both.</summary>
    private static string Login(NetworkCredential credential)
    {
        string domain = credential.Domain;
        string name = domain.Length > 0 ? $@"{domain}\{credential.UserName}" : credential.UserName;
        return $"{Uri.EscapeDataString(name)}:{Uri.EscapeDataString(credential.Password)}";
    }
}
