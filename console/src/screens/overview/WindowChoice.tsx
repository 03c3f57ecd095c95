import { go, useAddress } from "../../shell/address";
import { useWindow, WINDOWS } from "../../shell/summary";
import { Icon } from "../../ui/Icon";

export function WindowChoice() {
  const address = useAddress();
  return (
    <span className="select">
      <select
        className="button"
        aria-label="Time window"
        value={useWindow().name}
        onChange={(event) => go(address.with({ window: event.target.value }))}
      >
        {WINDOWS.map(({ name, label }) => (
          <option key={name} value={name}>
            Last {label}
          </option>
        ))}
      </select>
      <Icon name="down" />
    </span>
  );
}
