// A plug-in that closes its checkout under the loader lock, as the destructor of a static C++ object does.
#include <licraft.h>
#include <windows.h>

static licraft_agent *agent;

__declspec(dllexport) bool start(const char *folder) {
    const char *settings[] = {"root=any", "pid=PLUGIN", "software_version=1.0", NULL};
    const licraft_license seat = {"CONSOLE", 1};
    agent = licraft_checkout(folder, settings, &seat, 1, 60000);
    return agent != NULL;
}

BOOL WINAPI DllMain(HINSTANCE module, DWORD reason, void *reserved) {
    if (reason == DLL_PROCESS_DETACH) licraft_close(agent);
    return TRUE;
}
