using System.Diagnostics.CodeAnalysis;
using System.Reflection;
using System.Runtime.InteropServices;
using System.Runtime.Loader;

// A product that is published as one file or compiled ahead of time has the library in its own directory. The current
// directory and PATH are never searched on Windows.
[assembly: DefaultDllImportSearchPaths(DllImportSearchPath.AssemblyDirectory | DllImportSearchPath.SafeDirectories)]

namespace Licraft;

/// <summary>The C library; see licraft.h.</summary>
internal static unsafe partial class Native
{
    public const uint ByFile = 1;
    public const uint NewKey = 2;

    private const string Library = "licraft";
    private const StringMarshalling Utf8 = StringMarshalling.Utf8;

    static Native() =>
        AssemblyLoadContext.GetLoadContext(typeof(Native).Assembly)!.ResolvingUnmanagedDll += LoadForPlugIn;

    public enum Result
    {
        Error = -1,
        Ok = 0,
        Write = 1,
        Wait = 4,
    }

    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct License(nint Tag, ulong Count);

    /// <summary>The first members of licraft_availability.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct InventoryEntry(nint Tag, nint Name, ulong Owned, ulong Free);

    /// <summary>The first members of licraft_action.</summary>
    [StructLayout(LayoutKind.Sequential)]
    public readonly record struct Action(nint Data, nuint Size);

    /// <summary>Loads the library, or explains why this process cannot.</summary>
    public static void Load()
    {
        try
        {
            _ = licraft_error_cause();
            // The library outlives a plug-in that is unloaded, and must not call into it then.
            if (!typeof(Native).Assembly.IsCollectible)
            {
                licraft_set_proxy_lookup(&PlatformProxy.LookUp);
            }
        }
        catch (Exception error) when (error is DllNotFoundException or BadImageFormatException)
        {
            string runtime = RuntimeInformation.RuntimeIdentifier;
            throw new DllNotFoundException(
                $"The native licraft library for {runtime} is missing or cannot be loaded. Deploy the file from " +
                $"runtimes/{runtime}/native of the Licraft package with the product. If the package has none, run " +
                "the product on one of its platforms, or build a package for this one with src/sdk/dotnet/build.",
                error);
        }
    }

    /// <summary>
    /// The last resort. .NET finds a file under runtimes only through the host's deps.json, which lacks plug-ins.
    /// </summary>
    [UnconditionalSuppressMessage("SingleFile", "IL3000", Justification = "An empty location is handled.")]
    private static nint LoadForPlugIn(Assembly assembly, string name)
    {
        if (assembly != typeof(Native).Assembly || name != Library ||
            Path.GetDirectoryName(assembly.Location) is not { Length: > 0 } directory)
        {
            return 0;
        }

        // RuntimeIdentifier can name a Linux distribution, but the package has only portable directories.
        (string system, string file) = OperatingSystem.IsWindows() ? ("win", "licraft.dll")
            : OperatingSystem.IsMacOS() ? ("osx", "liblicraft.dylib") : ("linux", "liblicraft.so");
        string architecture = RuntimeInformation.ProcessArchitecture.ToString().ToLowerInvariant();
        string path = Path.Combine(directory, "runtimes", $"{system}-{architecture}", "native", file);
        return File.Exists(path) ? NativeLibrary.Load(path) : 0;
    }

    /// <summary>The last error of this thread, so no await may come between the call and this.</summary>
    public static LicraftException LastError()
    {
        DenialCause? cause = licraft_error_cause() switch
        {
            0 => null,
            2 => DenialCause.Expired,
            3 => DenialCause.Suspended,
            4 => DenialCause.NotPurchased,
            5 => DenialCause.Busy,
            _ => DenialCause.Other,
        };
        string code = Marshal.PtrToStringUTF8(licraft_error_code()) ?? "";
        string message = Marshal.PtrToStringUTF8(licraft_error_text()) ?? "";
        return licraft_error_needs_connection()
            ? new LicraftException(code, message) { NeedsConnection = true }
            : LicraftException.Create(code, message, cause);
    }

    [LibraryImport(Library)]
    private static partial nint licraft_error_code();

    [LibraryImport(Library)]
    private static partial nint licraft_error_text();

    [LibraryImport(Library)]
    private static partial int licraft_error_cause();

    [LibraryImport(Library)]
    [return: MarshalAs(UnmanagedType.U1)]
    private static partial bool licraft_error_needs_connection();

    [LibraryImport(Library)]
    private static partial void licraft_set_proxy_lookup(delegate* unmanaged<nint, byte*, nuint, void> lookup);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial AgentHandle licraft_open(
        string? folder, string?[] settings, delegate* unmanaged<nint, ClockReading*, void> clock, nint context);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial AgentHandle licraft_checkout_start(
        string? folder, string?[] settings, License[] licenses, nuint length, ulong waitMs);

    [LibraryImport(Library)]
    public static partial void licraft_close(nint agent);

    [LibraryImport(Library)]
    public static partial Result licraft_checkout_poll(AgentHandle agent, ulong timeoutMs);

    [LibraryImport(Library)]
    public static partial Result licraft_checkout_borrow(AgentHandle agent, uint days);

    [LibraryImport(Library)]
    public static partial Result licraft_idle(AgentHandle agent);

    [LibraryImport(Library)]
    [return: MarshalAs(UnmanagedType.U1)]
    public static partial bool licraft_held(AgentHandle agent);

    [LibraryImport(Library)]
    public static partial nuint licraft_notices(AgentHandle agent, [Out] byte[] buffer, nuint size);

    [LibraryImport(Library)]
    public static partial Result licraft_checkin(AgentHandle agent);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial nint licraft_available(string? folder, string?[] settings);

    [LibraryImport(Library)]
    public static partial nint licraft_agent_available(AgentHandle agent);

    [LibraryImport(Library)]
    public static partial InventoryEntry* licraft_inventory_entry(nint inventory, nuint index);

    [LibraryImport(Library)]
    public static partial void licraft_inventory_close(nint inventory);

    [LibraryImport(Library)]
    public static partial nuint licraft_machine_code([Out] byte[] buffer, nuint size);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial Result licraft_register(AgentHandle agent, string token, uint flags);

    [LibraryImport(Library)]
    public static partial Result licraft_request(AgentHandle agent, License[] licenses, nuint length, uint flags);

    [LibraryImport(Library)]
    public static partial Result licraft_borrow(
        AgentHandle agent, License[] licenses, nuint length, uint days, uint flags);

    [LibraryImport(Library)]
    public static partial Result licraft_queue(AgentHandle agent, License[] licenses, nuint length, ulong limitMs);

    [LibraryImport(Library)]
    [return: MarshalAs(UnmanagedType.U1)]
    public static partial bool licraft_waiting(AgentHandle agent);

    [LibraryImport(Library)]
    public static partial Result licraft_return_seats(AgentHandle agent);

    [LibraryImport(Library)]
    public static partial Result licraft_renew_id(AgentHandle agent, uint flags);

    [LibraryImport(Library)]
    public static partial Result licraft_deregister(AgentHandle agent, uint flags);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial Result licraft_measure(AgentHandle agent, string tag, ulong amount, ulong seconds);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial Result licraft_report(AgentHandle agent, string? token, uint flags);

    [LibraryImport(Library)]
    public static partial Result licraft_import(AgentHandle agent, byte[] file, nuint size);

    [LibraryImport(Library)]
    public static partial Result licraft_maintain(AgentHandle agent);

    [LibraryImport(Library)]
    public static partial ulong licraft_due_ms(AgentHandle agent);

    [LibraryImport(Library, StringMarshalling = Utf8)]
    public static partial ulong licraft_count(AgentHandle agent, string tag);

    [LibraryImport(Library)]
    public static partial nuint licraft_status(AgentHandle agent, nint member, [Out] byte[] buffer, nuint size);

    [LibraryImport(Library)]
    public static partial Action* licraft_last_action(AgentHandle agent);
}
