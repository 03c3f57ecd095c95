import { go, useAddress } from "../../shell/address";
import { WINDOWS, windowNamed } from "../../shell/summary";

export function WindowChoice() {
  const address = useAddress();
  return (
    <select
      className="button"
      aria-label="Time window"
      value={windowNamed(address.get("window")).name}
      onChange={(event) => go(address.with({ window: event.target.value }))}
    >
      {WINDOWS.map(({ name, label }) => (
        <option key={name} value={name}>
          Last {label}
        </option>
      ))}
    </select>
  );
}
