// Chooses light or dark before the page is first drawn, which a module would be too late for. The
// switch in the sidebar stores its choice and sends the event "theme".
{
  const systemIsDark = matchMedia('(prefers-color-scheme: dark)');
  const apply = (/** @type {Event} */ event) => {
    const root = document.documentElement.dataset;
    try {
      root.choice = event instanceof CustomEvent ? event.detail : localStorage.getItem('taffrail.theme') ?? 'system';
    } catch {
      root.choice ??= 'system'; // The browser allows no storage.
    }
    const isDark = root.choice === 'dark' || (root.choice !== 'light' && systemIsDark.matches);
    root.theme = isDark ? 'dark' : 'light';
  };
  systemIsDark.addEventListener('change', apply);
  addEventListener('theme', apply);
  apply(new Event('load'));
}
