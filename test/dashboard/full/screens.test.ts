/** Every state of the page in a real Chromium: nothing breaks, and a screen reader can read it. */

import { expect } from "chai";
import type { Browser, Page } from "playwright-core";
import { IS_LONG, isCaseOfTier, selectRows } from "../../support/tier.ts";
import { listViolations, openBrowser, openMoment, type Viewport } from "../browser.ts";
import { type FixtureName, getFixture } from "../fixtures.ts";
import { listFixtures } from "../recorded.ts";
import { NOW } from "../scene.ts";
import { crowdedScene } from "../server-scenes.ts";
import { stateAt } from "../state-at.ts";

const DESKTOP: Viewport = { width: 1440, height: 900, theme: "light" };
const PHONE: Viewport = { width: 390, height: 844, theme: "dark" };
const HIDDEN_WIDTH = "document.documentElement.scrollWidth - document.documentElement.clientWidth";

/** A laptop's screen, parts of it beside a terminal, and both less the browser's own bars. */
const WINDOWS = [
  [1366, 768],
  [960, 768],
  [720, 768],
  [683, 768],
  [1366, 650],
  [683, 650],
] as const;

/** Evaluates to what is wrong with the layout. `wanted` selects what must be seen in full. */
const listLayoutFaults = (wanted: string): string => `(async () => {
  for (let frame = 0; frame < 3; frame += 1) await new Promise(requestAnimationFrame);
  const all = (css) => [...document.querySelectorAll(css)];
  const seen = await new Promise((resolve) => {
    const observer = new IntersectionObserver(resolve);
    for (const element of all(${JSON.stringify(wanted)})) observer.observe(element);
  });
  const parts = all(".bar, .headline, .log-bars, .heads, .task-grid, .grid-legend, .timeline");
  const box = (element) => element.getBoundingClientRect();
  return [
    ...seen.filter((entry) => entry.intersectionRatio < 0.9)
      .map(({ target }) => "out of view: " + target.textContent),
    ...parts.filter((part, at) => at > 0 && box(part).top < box(parts[at - 1]).bottom - 1)
      .map((part) => "overlaps: " + part.className),
    ...all("html, main")
      .filter((one) => one.scrollWidth > one.clientWidth || one.scrollHeight > one.clientHeight)
      .map((one) => "scrolls: " + one.tagName),
    ...(box(parts[0]).height > 45 ? ["the menu wraps"] : []),
  ];
})()`;

describe("dashboard: the page in Chromium", function () {
  this.timeout(60_000);
  let browser: Browser;
  const open = (name: FixtureName, viewport = DESKTOP): Promise<Page> => {
    return openMoment(browser, getFixture(name), viewport);
  };

  before(async () => {
    browser = await openBrowser();
  });
  after(() => browser?.close());

  Object.entries(listFixtures()).forEach(([name, moment], at) => {
    // These states repeat the markup of smaller ones in thousands of elements, and axe checks each.
    if (name === "many-gossip" || name.startsWith("200-")) return;
    if (!isCaseOfTier(at, 5)) return;
    it(`passes axe and fits the window: ${name}`, async () => {
      const page = await openMoment(browser, moment, at % 2 === 0 ? DESKTOP : PHONE);
      expect(await listViolations(page)).to.deep.equal([]);
      expect(await page.evaluate(HIDDEN_WIDTH), "wider than the window").to.equal(0);
      await page.close();
    });
  });

  for (const screen of selectRows({
    full: ["raft", "gossip"],
    long: ["traffic", "node", "service", "task"],
  })) {
    it(`shows hostile names of nodes and services as text: ${screen}`, async () => {
      const name = "<img src=x onerror=document.title=1>";
      const text = JSON.stringify(listFixtures()[screen]).replace(
        /\bweb\b|\w+er-1\b/g,
        `$&${name}`,
      );
      const page = await openMoment(browser, JSON.parse(text), DESKTOP);
      await page.locator("main > :not(.headline)").getByText(name).first().waitFor();
      expect(await page.getByText("There is no").count()).to.equal(0);
      expect(await page.locator("img").count()).to.equal(0);
      await page.close();
    });
  }

  for (const [services, rows] of selectRows({
    full: [[60, ".names:has(.missing)"]],
    long: [[12, ".names"]],
  })) {
    it(`fits a laptop and half of it, and shows the broken one of ${services}`, async () => {
      const welcome = {
        kind: "welcome",
        rights: "full",
        now: NOW,
        state: crowdedScene(services),
      } as const;
      const page = await openMoment(browser, { messages: [welcome], now: NOW }, DESKTOP);
      const wanted = [rows, ".task-dot.failed", ".problems", ".grid-legend a", ".bar a", ".tool"];
      for (const css of wanted) await page.locator(css).first().waitFor();
      for (const [width, height] of WINDOWS) {
        await page.setViewportSize({ width, height });
        expect(
          await page.evaluate(listLayoutFaults(wanted.join())),
          `${width}×${height}`,
        ).to.deep.equal([]);
      }
      await page.close();
    });
  }

  if (IS_LONG) return;

  it("repaints changed dots of a large cluster exactly as a full repaint would", async () => {
    const many = getFixture("many");
    const moved = Object.values(stateAt("many").tasks).filter(
      ({ node, slot }) => node === "w7" && slot < 30,
    );
    const tasks = Object.fromEntries(
      moved.map((task, at) => [task.key, at % 2 === 0 ? null : { ...task, state: "starting" }]),
    );
    const page = await openMoment(
      browser,
      {
        ...many,
        answers: { kill: { command: "" } },
        afterKill: [{ kind: "change", now: many.now, rows: { tasks } }],
      },
      DESKTOP,
    );
    const picture = 'document.querySelector("canvas").toDataURL()';
    const before = await page.evaluate(picture);
    await page.getByRole("button", { name: "Kill the leader" }).click();
    await page.waitForFunction(`${picture} !== "${before}"`);
    const patched = await page.evaluate(picture);
    for (const name of ["Dark", "Light"]) await page.getByRole("button", { name }).click();
    await page.getByRole("button", { name: "Dark" }).waitFor();
    expect((await page.evaluate(picture)) === patched).to.equal(true);
    await page.close();
  });

  it("finds a task among 2,000 by keys alone", async () => {
    const page = await open("many");
    await page.keyboard.press("/");
    await page.getByRole("textbox").pressSequentially("cart.7");
    await page.getByRole("link", { name: "cart.70" }).waitFor();
    await page.keyboard.press("ArrowDown");
    await page.locator(".chosen", { hasText: "cart.70" }).waitFor();
    await page.keyboard.press("Enter");
    await page.getByRole("heading", { name: "cart.70" }).waitFor();
    await page.locator("dialog").waitFor({ state: "detached" });
    await page.keyboard.press("r");
    await page.getByRole("region", { name: "The newest entries" }).waitFor();
    await page.close();
  });

  it("shows hostile names as text", async () => {
    const page = await open("hostile");
    await page.locator(".names").first().waitFor();
    expect(await page.title()).to.equal("Cluster · default · Skein");
    expect(await page.locator("img").count()).to.equal(0);
    await page.getByText('<img src=x onerror="document.title=1">').first().click();
    expect(new URL(page.url()).pathname).to.match(/^\/service\/%3Cimg/);
    await page.close();
  });
});
