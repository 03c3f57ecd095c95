import { Fragment } from "react";
import { count } from "../text/format";
import { Icon } from "../ui/Icon";
import { link, useAddress } from "./address";
import { Foot } from "./Connection";
import { SCREENS } from "./screens";
import { useSummary } from "./summary";

// The x, y and radius of each bird in the logo.
const FLOCK = [
  "3 17 1.1",
  "7.5 18 1.4",
  "12 15.5 1.9",
  "6.5 12.5 1.3",
  "11 9.5 1.7",
  "17 11 2.1",
  "17.5 4.5 2.6",
  "11.5 4 1.1",
];

export function Side() {
  const { screen } = useAddress();
  const summary = useSummary();
  const listed = SCREENS.filter((each) => each.group !== undefined);
  return (
    <nav className="side" aria-label="Screens">
      <button
        className="button skip"
        type="button"
        onClick={() => document.getElementById("content")?.focus()}
      >
        Skip to the content
      </button>
      <p className="brand line">
        <svg viewBox="0 0 22 22" aria-hidden="true">
          {FLOCK.map((bird) => {
            const [x, y, radius] = bird.split(" ");
            return <circle key={bird} cx={x} cy={y} r={radius} />;
          })}
        </svg>
        <b>Starling</b>
        <span className="faint cut">{summary?.mesh_name}</span>
      </p>
      {listed.map(({ path, title, icon, group, badge }, index) => {
        const number = badge && summary?.counts[badge.of];
        return (
          <Fragment key={path}>
            {group && group !== listed[index - 1]?.group && <p className="group">{group}</p>}
            <a href={link(path)} aria-current={path === screen ? "page" : undefined}>
              <Icon name={icon} />
              {title}
              {badge && !!number && (
                <span className={`count ${badge.tone}`}>
                  {count(number)}
                  <span className="hidden"> {badge.meaning}</span>
                </span>
              )}
            </a>
          </Fragment>
        );
      })}
      <Foot />
    </nav>
  );
}
