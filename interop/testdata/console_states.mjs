// Opens pages of the console in Chromium while the cluster has faults. Each line of the standard input is a state as JSON:
// {"name": ..., "web": address, "user": ..., "password": ..., "pages": {path: [texts]}}. A page must show its texts within 20 seconds,
// without a reload. With "early": true, it must show them without scripts while it is still loading.
// With "phone": true, nothing may be cut off at 390 pixels.
// The script answers with a line: "ok", or the problems. With "mayMiss": true, it answers "missed" if it only has not seen the early version.
import { writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';

const [modules, pictures] = process.argv.slice(2);
const { chromium } = createRequire(modules + '/')('playwright-core');
const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking'] });

// flawsOnAPhone runs in the page. It finds cards that cut off their content, and short words that are broken.
function flawsOnAPhone() {
  const flaws = [];
  for (const card of document.querySelectorAll('.card')) {
    if (card.scrollWidth > card.clientWidth) flaws.push(`cuts off "${card.innerText.slice(0, 40)}"`);
  }
  const texts = document.createTreeWalker(document.querySelector('main'), NodeFilter.SHOW_TEXT);
  for (let text; (text = texts.nextNode());) {
    for (const word of text.data.matchAll(/(?<!\S)\w{2,12}(?!\S)/g)) {
      const range = new Range();
      range.setStart(text, word.index);
      range.setEnd(text, word.index + word[0].length);
      if (new Set([...range.getClientRects()].map(line => line.top)).size > 1) flaws.push(`breaks the word ${word[0]}`);
    }
  }
  return flaws;
}

async function look(state) {
  const problems = [];
  const page = await browser.newPage({ reducedMotion: 'reduce', viewport: { width: 1440, height: 900 } });
  let at = '';
  page.on('pageerror', e => problems.push(`${at}: ${e.message}`));
  page.on('console', m => { // a page with the status of an error is one of the states
    const url = m.location().url.replace(/[?&]preview=\w+$/, '');
    if (m.type() === 'error' && url !== state.web + at) problems.push(`${at}: ${m.text()}`);
  });
  if (state.user) {
    await page.goto(state.web + '/login');
    await page.fill('[name=user]', state.user);
    await page.fill('[name=password]', state.password);
    await page.keyboard.press('Enter');
    await page.waitForURL(state.web + '/');
  }
  for (const [path, texts] of Object.entries(state.pages)) {
    at = path;
    await page.goto(state.web + path, { waitUntil: 'load' });
    for (const text of texts) {
      const found = await page.waitForFunction(t => document.querySelector('main').innerText.replace(/\s+/g, ' ').includes(t), text, { timeout: 20_000 }).catch(() => null);
      if (!found) problems.push(`${path} does not say "${text}", but: ${(await page.innerText('main')).replace(/\s+/g, ' ').slice(0, 1500)}`);
    }
    for (const width of [390, 1024, 1440]) {
      await page.setViewportSize({ width, height: 900 });
      const wide = await page.evaluate(() => document.documentElement.scrollWidth);
      if (wide > width) problems.push(`${path}: ${wide} pixels wide on a screen of ${width}`);
      if (state.phone && width === 390) problems.push(...(await page.evaluate(flawsOnAPhone)).map(flaw => `${path} ${flaw}`));
      if (pictures) await page.screenshot({ path: pictureOf(state, path, width), fullPage: true });
    }
    // Only on small screens may a table scroll within its card.
    const cut = await page.locator('.card').evaluateAll(cards => cards.filter(c => c.scrollWidth > c.clientWidth).map(c => c.innerText));
    for (const text of cut) problems.push(`${path}: a card is too narrow for "${text.slice(0, 40)}"`);
  }
  await page.close();
  return problems;
}

// A file's name has at most 255 bytes, so long names in a path are cut.
const slug = text => text.replace(/([\w.]{20})[\w.]+/g, '$1').replace(/\W+/g, '-');
const pictureOf = (state, path, width) => `${pictures}/${slug(state.name)}${slug(path)}${width}.png`;

// shownEarly returns the visible early version of a page as soon as it has the texts, or the last one before the page.
async function shownEarly(page, texts) {
  for (let last = null; ; await page.waitForTimeout(20)) {
    const now = await page.evaluate(() => {
      const shown = [...document.querySelectorAll('.early')].filter(e => e.checkVisibility());
      return { ended: !!document.querySelector('main'), versions: shown.length, wide: document.documentElement.scrollWidth,
        text: shown.map(e => e.innerText.replace(/\s+/g, ' ')).join(), grey: shown.some(e => e.querySelector('.grey')) };
    });
    if (now.ended) return last;
    last = { ...now, found: now.versions === 1 && now.grey && texts.every(t => now.text.includes(t)) };
    if (last.found) return last;
  }
}

async function lookEarly(state) {
  const problems = [];
  let missed = false;
  const page = await browser.newPage({ javaScriptEnabled: false });
  const tools = await page.context().newCDPSession(page); // page.screenshot would wait for the whole page
  page.on('console', m => { if (m.type() === 'error') problems.push(m.text()); });
  for (const [path, texts] of Object.entries(state.pages)) {
    let widths = [390, 1440], seen;
    await page.goto(state.web + path, { waitUntil: 'commit' });
    for (; widths.length; widths.shift()) {
      await page.setViewportSize({ width: widths[0], height: 900 });
      if (!(seen = await shownEarly(page, texts))?.found) break;
      if (seen.wide > widths[0]) problems.push(`${path}: ${seen.wide} pixels wide on a screen of ${widths[0]}`);
      if (pictures) writeFileSync(pictureOf(state, path, widths[0]), (await tools.send('Page.captureScreenshot')).data, 'base64');
    }
    await page.waitForLoadState('load');
    if (widths.length && state.mayMiss) missed = true;
    else if (widths.length) problems.push(`${path} does not say ${JSON.stringify(texts)} early, but: ${JSON.stringify(seen)}`);
    if (await page.locator('.early:visible').count() || !await page.locator('main').isVisible()) problems.push(`${path}: the page does not replace its early versions`);
  }
  await page.close();
  return missed && !problems.length ? ['missed'] : problems;
}

for await (const line of createInterface({ input: process.stdin })) {
  const state = JSON.parse(line);
  const problems = await (state.early ? lookEarly : look)(state).catch(e => [e.message]);
  console.log(problems.length ? [...new Set(problems)].join('; ').replace(/\s+/g, ' ') : 'ok');
}
await browser.close();
