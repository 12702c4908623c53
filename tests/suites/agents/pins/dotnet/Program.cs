// Prints the public names of an assembly, with their types, as facts for testkit::pins.

using System.Reflection;
using System.Runtime.CompilerServices;

const BindingFlags Declared = BindingFlags.DeclaredOnly | BindingFlags.Instance | BindingFlags.Static
    | BindingFlags.Public | BindingFlags.NonPublic;
var nullability = new NullabilityInfoContext();

foreach (Type type in Assembly.LoadFrom(args[0]).GetExportedTypes())
{
    Console.WriteLine(type);
    foreach (string fact in Kind(type).Concat(type.GetMembers(Declared).SelectMany(Member)))
    {
        Console.WriteLine($"{type}: {fact}");
    }
    foreach (MemberInfo member in type.GetMembers(Declared).Where(IsDemand))
    {
        Console.WriteLine($"{type} needs {member.Name}");
    }
}

static IEnumerable<string> Kind(Type type)
{
    for (Type? above = type.BaseType; above is not null; above = above.BaseType)
    {
        yield return $"extends {above}";
    }
    foreach (Type implemented in type.GetInterfaces().Where(implemented => implemented.IsVisible))
    {
        yield return $"implements {implemented}";
    }
    if (!type.IsSealed)
    {
        yield return "can be extended";
    }
}

// Properties and events appear as their accessors. A new optional parameter breaks compiled callers, so the whole
// signature is one fact.
IEnumerable<string> Member(MemberInfo member) => member switch
{
    FieldInfo { IsPublic: true, IsLiteral: true } field => [$"{field} = {field.GetRawConstantValue()}"],
    FieldInfo { IsPublic: true } field => [$"{field}"],
    MethodBase method when method.IsPublic || method.IsFamily => [Signature(method)],
    _ => [],
};

string Signature(MethodBase method)
{
    string result = method is MethodInfo returning ? $": {TypeOf(returning.ReturnParameter)}" : "";
    string parameters = string.Join(", ", method.GetParameters().Select(Parameter));
    return $"{(method.IsStatic ? "static " : "")}{method.Name}({parameters}){result}";
}

string Parameter(ParameterInfo parameter) =>
    $"{TypeOf(parameter)} {parameter.Name}{(parameter.HasDefaultValue ? $" = {parameter.DefaultValue ?? "default"}" : "")}";

string TypeOf(ParameterInfo parameter)
{
    bool isNullable = !parameter.ParameterType.IsValueType
        && nullability.Create(parameter).ReadState == NullabilityState.Nullable;
    bool isInit = parameter.GetRequiredCustomModifiers().Contains(typeof(IsExternalInit));
    return $"{parameter.ParameterType}{(isNullable ? "?" : "")}{(isInit ? " init" : "")}";
}

static bool IsDemand(MemberInfo member) =>
    member is MethodInfo { IsAbstract: true } || member is PropertyInfo && member.IsDefined(typeof(RequiredMemberAttribute));
