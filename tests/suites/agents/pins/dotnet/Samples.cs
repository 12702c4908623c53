// Three versions of one class, with which the test shows that the facts are sharp.

namespace Released
{
    public sealed class Agent
    {
        public enum Order { First, Second }
        public string Name { get; init; } = "";
        public int Limit { get; set; }
        public long Count(string tag) => 0;
        public void Wait(int seconds = 30) { }
    }
}

namespace Broken
{
    public sealed class Agent
    {
        public enum Order { First, Between, Second }
        public string? Name { get; init; }
        public int Limit { get; init; }
        public required string Host { get; init; }
        public int Count(string tag) => 0;
        public void Wait(int seconds = 9) { }
    }
}

namespace Grown
{
    public sealed class Agent
    {
        public enum Order { First, Second, Third }
        public string Name { get; init; } = "";
        public int Limit { get; set; }
        public string? Host { get; init; }
        public long Count(string tag) => 0;
        public void Wait(int seconds = 30) { }
    }
}
