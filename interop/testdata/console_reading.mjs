// Reads pages of the console in Chromium while the cluster changes. The arguments are the folder with playwright-core,
// a scene, the console's address, the program klamm, the broker's address, and perhaps a folder for screenshots.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';

const [modules, scene, web, program, broker, pictures] = process.argv.slice(2);
const { chromium } = createRequire(`${modules}/`)('playwright-core');
const browser = await chromium.launch({
  executablePath: '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking'],
});
const context = await browser.newContext({ reducedMotion: 'reduce', viewport: { width: 1440, height: 900 } });
context.setDefaultTimeout(60_000);
const page = await context.newPage();
const errors = [];
page.on('pageerror', e => errors.push(e.message));

// To know that a page has held still, a scene must know that the update has reached it.
await page.addInitScript(() => {
  window.received = '';
  window.EventSource = class extends EventSource {
    constructor(url) {
      super(url);
      for (const name of ['main', 'lines']) this.addEventListener(name, e => { window.received += e.data; });
    }
  };
});
async function received(text) {
  await page.waitForFunction(text => window.received.includes(text), text);
  await page.evaluate(() => new Promise(drawn => requestAnimationFrame(() => requestAnimationFrame(drawn))));
}

const klamm = (line, input = '') => execFileSync(program, ['-b', broker, ...line.split(' ')], { input });
const lines = (text, n) => Array.from({ length: n }, (_, i) => `${text}-${i}\n`).join('');
const shows = (selector, hasText) => page.locator(selector, { hasText }).first().waitFor();
const count = (selector, hasText) => page.locator(selector, { hasText }).count();
const picture = name => pictures && page.screenshot({ path: `${pictures}/${name}.png` });

// holdsStill checks that a change only appears after release has ended the person's use of the page.
async function holdsStill(change, text, release) {
  await shows('.live', 'Paused while you read');
  change();
  await received(text);
  assert.equal(await count('main', text), 0, `the page has changed to show ${text}`);
  await release();
  await shows('main', text);
  await shows('.live span', /^Live$/);
}

async function reading() {
  const key = '3f2b8c1e-7d4a-4e9b-a6c5-0123456789ab';
  klamm('topic create orders -p 1');
  klamm(`produce orders --key ${key}`, 'first\n');
  await page.goto(`${web}/topics/orders`);
  await page.click('summary');
  await picture('reading-1440');
  await page.setViewportSize({ width: 390, height: 844 });
  const shown = page.locator('.opened dd', { hasText: key });
  await shown.scrollIntoViewIfNeeded();
  await picture('reading-390');
  assert(await shown.evaluate(dd => {
    const text = dd.firstChild.getBoundingClientRect();
    return text.right <= dd.closest('td').getBoundingClientRect().right && dd.firstChild.getClientRects().length <= 2;
  }), 'a phone shows the whole key in at most two lines');
  assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390);
  await page.setViewportSize({ width: 1440, height: 900 });
  const write = text => () => klamm('produce orders', lines(text, 60));
  await holdsStill(write('opened'), 'opened-59', () => page.click('details[open] summary'));

  await page.locator('td.at').first().click({ clickCount: 3 });
  await holdsStill(write('selected'), 'selected-59', () => page.click('h1'));

  await page.fill('[name=haskey]', 'typed');
  await page.click('h1');
  await holdsStill(write('typed'), 'typed-59', async () => {
    assert.equal(await page.inputValue('[name=haskey]'), 'typed');
    await page.fill('[name=haskey]', '');
  });

  await page.goto(`${web}/topics`);
  await page.check('[name=topic]');
  await holdsStill(() => klamm('topic create another'), 'another', () => page.uncheck('[name=topic]:checked'));

  // An error does not replace the page, which goes on afterwards.
  await page.goto(`${web}/topics/orders`);
  klamm('topic delete orders --yes');
  await shows('[role=alert]', 'This page is not current');
  await picture('outdated');
  assert.equal(await count('summary', 'typed-59'), 1);
  klamm('topic create orders -p 1');
  klamm('produce orders', 'again\n');
  await shows('summary', 'again');
  assert.equal(await count('[role=alert]'), 0);
}

async function tail() {
  klamm('topic create orders -p 2');
  await page.goto(`${web}/topics/orders`);
  page.on('load', () => errors.push('the page has reloaded'));
  await page.fill('main [name=filter]', 'wanted');
  await page.selectOption('[name=partition]', '1');
  await page.click('[data-tail]');
  await shows('.share', 'Shows new records.');
  klamm('produce orders --partition 0', 'wanted elsewhere\n');
  klamm('produce orders --partition 1', 'other\nwanted first\n');
  await page.locator('summary', { hasText: 'wanted first' }).click();
  assert.equal(await count('.msgs tbody tr'), 1);

  for (let round = 0; round < 6; round++) { // a tail shows 100 matches a second
    klamm('produce orders --partition 1', lines(`wanted-${round}`, 100));
    await shows('summary', `wanted-${round}-99`);
  }
  await picture('tail');
  assert.equal(await count('.msgs tbody tr'), 501);
  assert.equal(await count('summary', 'elsewhere'), 0);
  const box = await page.locator('details[open]', { hasText: 'wanted first' }).boundingBox();
  assert(box.y > 0 && box.y < 900, `the opened record has moved to ${box.y}`);

  klamm('topic delete orders --yes');
  await shows('.share', /^(?!Shows).*orders/);
  await page.fill('main [name=filter]', 'repeat(.) | . > 1');
  await page.keyboard.press('Tab');
  await shows('.share', 'The live tail has stopped.');
  await shows('[data-tail]', 'Live tail');
}

// The button of a preview never carries out a plan that differs from the fields.
async function preview() {
  klamm('topic create orders -p 1');
  klamm('produce orders', lines('kept', 3));
  const is = wanted => page.waitForFunction(wanted => {
    const b = document.querySelector('button.confirm');
    return `${b?.textContent}, ${b?.className}, ${b?.disabled ? 'off' : 'on'}, ${b?.formNoValidate}` === wanted;
  }, wanted);
  const previews = 'Preview, btn confirm main-act, on, true';
  await page.goto(`${web}/topics/orders/truncate?before=all`);
  const deletes = `${await page.innerText('button.confirm')}, btn confirm danger sure`;
  await is(`${deletes}, off, false`);
  await page.click('.edit summary');
  await page.fill('[name=before]', '1h');
  await is(previews);
  await page.fill('[name=before]', 'all');
  await is(`${deletes}, off, false`);
  await page.fill('[name=confirm]', 'orders '); // as a phone completes words
  await is(`${deletes}, on, false`);
  await page.fill('[name=before]', '1h');
  await page.goto(`${web}/topics`);
  await page.goBack(); // the form has a new plan and so a new address, and Chromium does not fill it in
  await is(`${deletes}, off, false`);
  assert.equal(await page.inputValue('[name=before]'), 'all');
  await page.click('.edit summary');
  await page.fill('[name=before]', '1h');
  await is(previews);
  await page.click('button.confirm');
  await page.waitForURL(url => !url.searchParams.has('before'));
  assert.equal(await page.inputValue('[name=before]'), '1h');
  assert.equal(await count('.result'), 0);
  assert.equal(String(klamm('consume orders')), lines('kept', 3));

  // This browser has no cache for Back, so it loads the form again.
  await page.goto(`${web}/topics/new`);
  await page.fill('[name=name]', 'events');
  await page.keyboard.press('Enter');
  await shows('h1', 'events');
  await page.goBack();
  await page.waitForFunction(() => document.querySelector('[name=name]').value === 'events');
  await page.press('[name=name]', 'Enter');
  await shows('h1', 'events');
  await page.click('.edit summary');
  await page.selectOption('[name=cleanup]', 'compact');
  await is(previews);
  await page.selectOption('[name=cleanup]', '');
  await is('Create, btn confirm main-act, on, false');
  await page.fill('[name=name]', 'others');
  await page.click('button.confirm');
  await shows('h1', 'others');
  await is('Create, btn confirm main-act, on, false');

  // The second half of a double click on Preview does not press the button of the next page.
  await page.waitForLoadState();
  await page.evaluate(() => addEventListener('submit', () => { window.isSent = true; }));
  await page.hover('button.confirm');
  await page.mouse.down({ clickCount: 2 });
  await page.mouse.up({ clickCount: 2 });
  assert.equal(await page.evaluate(() => window.isSent), undefined);
  assert.doesNotMatch(String(klamm('topic list')), /events|others/);
}

async function session() {
  const signIn = async () => {
    await page.fill('[name=user]', 'mira');
    await page.fill('[name=password]', 'mira');
    await page.keyboard.press('Enter');
    await page.waitForURL(`${web}/topics?filter=ord`);
  };
  klamm('topic create orders');
  await page.goto(`${web}/topics?filter=ord`);
  await signIn();
  await received('orders');
  await context.request.post(`${web}/logout`); // as in another window
  await shows('[role=alert]', 'Your session has ended');
  await page.setViewportSize({ width: 390, height: 844 });
  await picture('session');
  assert.equal(await count('a.name', 'orders'), 1);
  await page.click('[role=alert] a');
  await signIn();
}

try {
  await { reading, tail, preview, session }[scene]();
  assert.deepEqual(errors, []);
  console.log('all well');
} catch (e) {
  console.log(await page.locator('body').innerText().then(text => text.slice(0, 2000)), errors);
  throw e;
} finally {
  await browser.close();
}
