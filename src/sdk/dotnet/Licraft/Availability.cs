using System.Runtime.InteropServices;

namespace Licraft;

/// <summary>A license that the customer owns.</summary>
public sealed class Availability
{
    private Availability(Native.InventoryEntry entry)
    {
        Tag = Marshal.PtrToStringUTF8(entry.Tag) ?? "";
        Name = Marshal.PtrToStringUTF8(entry.Name) ?? "";
        Owned = long.CreateSaturating(entry.Owned);
        Free = long.CreateSaturating(entry.Free);
    }

    /// <summary>The license's tag in the vendor's catalog.</summary>
    public string Tag { get; }

    /// <summary>The name for the user.</summary>
    public string Name { get; }

    /// <summary>How many the customer owns.</summary>
    public long Owned { get; }

    /// <summary>How many a new checkout would get now, without waiting and without overage.</summary>
    public long Free { get; }

    /// <summary>Copies and frees a licraft_inventory, or throws the last error of this thread if it is null.</summary>
    internal static unsafe IReadOnlyDictionary<string, Availability> Take(nint inventory)
    {
        if (inventory == 0)
        {
            throw Native.LastError();
        }
        try
        {
            var licenses = new Dictionary<string, Availability>();
            Native.InventoryEntry* entry;
            for (nuint index = 0; (entry = Native.licraft_inventory_entry(inventory, index)) != null; index++)
            {
                var license = new Availability(*entry);
                licenses[license.Tag] = license;
            }
            return licenses;
        }
        finally
        {
            Native.licraft_inventory_close(inventory);
        }
    }
}
