// Chooses between light and dark. The theme follows the system until the user picks the other one.

const key = "jlq.theme";
const system = matchMedia("(prefers-color-scheme: dark)");
const systemTheme = () => (system.matches ? "dark" : "light");

function apply() {
  document.documentElement.dataset.theme = localStorage.getItem(key) ?? systemTheme();
  dispatchEvent(new Event("themechange"));
}

export function toggleTheme() {
  const theme = document.documentElement.dataset.theme === "dark" ? "light" : "dark";
  if (theme === systemTheme()) localStorage.removeItem(key);
  else localStorage.setItem(key, theme);
  apply();
}

system.addEventListener("change", apply);
apply();
