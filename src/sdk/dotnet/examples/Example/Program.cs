// A product that holds a license: LICRAFT_CONNECTION=... VENDOR_ROOT=... dotnet Example.dll [DIRECTORY]

using Licraft;

var options = new CheckoutOptions
{
    ProductId = "EXAMPLE-DOTNET",
    SoftwareVersion = "1.0",
    // A real product has its vendor root built in, so that no customer can replace it.
    VendorRoot = Environment.GetEnvironmentVariable("VENDOR_ROOT"),
    StateDirectory = args.FirstOrDefault(),
    ServerWaitTimeout = TimeSpan.FromSeconds(10),
};
try
{
    await using var seat = await Checkout.AcquireAsync("ESSENTIAL", options);
    Console.WriteLine($"ESSENTIAL: {seat.GetCount("ESSENTIAL")}");
    return 0;
}
catch (LicraftException error)
{
    await Console.Error.WriteLineAsync(error.Message);
    return 1;
}
