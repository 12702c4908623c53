module licraft.example/agent

go 1.19
