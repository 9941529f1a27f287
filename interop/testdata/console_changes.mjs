// Changes a cluster in Chromium over a slow link, and checks the effects with the command line. The arguments are those
// of console_reading.mjs.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { EventEmitter, once } from 'node:events';
import { createServer, request } from 'node:http';
import { createRequire } from 'node:module';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

const [modules, scene, target, program, broker, pictures] = process.argv.slice(2);
const patience = 60_000;

// The link is a proxy that delays each direction. It emits "posted" when a form has reached the console.
const oneWay = 100; // milliseconds
const link = new EventEmitter();
let posts = []; // the forms that have reached the console
let holdsNext = false; // the answer to the next form stays on its way until the browser gives it up
const proxy = createServer(async (asked, answer) => {
  const isPost = asked.method === 'POST', isHeld = isPost && holdsNext;
  if (isHeld) holdsNext = false;
  const closed = new Promise(done => answer.on('close', () => done(answer.writableEnded ? 'read' : 'dropped')));
  const body = await buffer(asked).catch(() => null);
  if (!body) return;
  await sleep(oneWay);
  const onward = request(target + asked.url, { method: asked.method, headers: asked.headers, agent: false });
  onward.on('error', () => answer.destroy());
  onward.on('response', async got => {
    got.on('error', () => answer.destroy());
    await sleep(oneWay);
    if (!isHeld) got.pipe(answer.writeHead(got.statusCode, got.headers));
  });
  onward.end(body, () => {
    if (!isPost) return;
    posts.push({ url: asked.url, closed });
    link.emit('posted');
  });
  await closed;
  await sleep(oneWay);
  onward.destroy();
});
await once(proxy.listen(0, '127.0.0.1'), 'listening');
const web = `http://127.0.0.1:${proxy.address().port}`;

const { chromium } = createRequire(`${modules}/`)('playwright-core');
const browser = await chromium.launch({
  executablePath: '/usr/bin/chromium',
  args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking'],
  ignoreDefaultArgs: ['--disable-back-forward-cache'], // Back must be that of people's browsers
});
const isPhone = scene === 'phone';
const context = await browser.newContext({
  reducedMotion: 'reduce', isMobile: isPhone, hasTouch: isPhone,
  viewport: isPhone ? { width: 390, height: 844 } : { width: 1440, height: 900 },
});
context.setDefaultTimeout(patience);
const page = await context.newPage();
const errors = [];
page.on('pageerror', e => errors.push(e.message));

const klamm = (line, input = '') => String(execFileSync(program, ['-b', broker, ...line.split(' ')], { input }));
const find = (selector, hasText) => page.locator(selector, { hasText }).filter({ visible: true }).first();
const shows = (selector, hasText) => find(selector, hasText).waitFor();
const button = text => find('main button, .result button', text);
const picture = name => pictures && page.screenshot({ path: `${pictures}/${scene}-${name}.png` });
const records = () => klamm('consume orders').split('\n').slice(0, -1);
const offset = () => Number(klamm('group describe billing').match(/orders +0 +(\d+)/)[1]);

async function signsIn(user, password) {
  const body = new URLSearchParams({ user, password });
  return (await fetch(`${target}/login`, { method: 'POST', body, redirect: 'manual' })).status === 303;
}

// clickTwice clicks again while the first request is at the console. On a busy machine its answer could overtake the
// second click, so the link holds that back.
async function clickTwice(control) {
  await page.waitForLoadState();
  await control.click({ trial: true });
  const { x, y, width, height } = await control.boundingBox();
  await page.mouse.move(x + width / 2, y + height / 2);
  [posts, holdsNext] = [[], true];
  for (const clickCount of [1, 2]) {
    const posted = once(link, 'posted', { signal: AbortSignal.timeout(patience) });
    await page.mouse.down({ clickCount });
    await page.mouse.up({ clickCount });
    await posted;
  }
  assert.deepEqual(await Promise.all(posts.map(post => post.closed)), ['dropped', 'read']);
  assert.equal(posts[0].url, posts[1].url);
}

async function doubleClick() {
  await page.goto(`${web}/groups/billing/seek?to=%2B10`);
  await clickTwice(button('Reset offsets'));
  await shows('.result', 'Reset the offsets of billing');
  assert.equal(offset(), 15);

  await page.goto(`${web}/topics/orders/record`);
  await page.fill('[name=value]', 'once');
  await button('Preview').click();
  await shows('h1', 'Produce this record');
  await clickTwice(button('Produce'));
  await shows('.result', 'Written to partition 0 at offset 50.');
  assert.deepEqual(records().slice(50), ['once']);

  await page.goto(`${web}/access/users?name=checkout`);
  await clickTwice(button('Create'));
  assert(await signsIn('checkout', await page.innerText('.secret')), 'the shown password works');
  assert(!await signsIn('checkout', 'another'));

  await page.goto(`${web}/topics/orders/delete`);
  await button('Delete').click();
  await shows('.result', 'Deleted orders');
  await clickTwice(button('Undo'));
  await shows('.result:not(.bad, .warn)', 'Restored orders');
  assert.equal(records().length, 51);
  assert.equal(klamm('audit').match(/restore/gi).length, 1);
}

// goBack does not wait for an event, because a page from the browser's cache has none.
async function goBack(selector, hasText) {
  await page.evaluate(() => history.back());
  await page.waitForFunction(([selector, text]) =>
    document.readyState === 'complete' && document.querySelector(selector)?.textContent.includes(text), [selector, hasText]);
}

async function back() {
  await page.goto(`${web}/groups/billing/seek?to=%2B10`);
  const preview = page.url();
  await button('Reset offsets').click();
  await shows('.result', 'Reset the offsets of billing');
  // A browser may show the preview as it was, or ask for it again.
  await goBack('h1', 'Reset the offsets of billing');
  await picture('again');
  await find('main :is(button.confirm, a.main-act)').click(); // the old button, or Continue
  await page.waitForURL(url => url.pathname === '/groups/billing');
  assert.equal(offset(), 15);
  await page.goto(preview);
  await shows('main', 'It is not carried out again');
  assert.equal(await page.locator('button.confirm').count(), 0);
  assert.equal(offset(), 15);

  await page.goto(`${web}/topics/orders/record`);
  await page.fill('[name=key]', 'typed');
  await page.fill('[name=value]', 'two\nlines');
  await button('Preview').click();
  await shows('h1', 'Produce this record');
  await goBack('h1', 'Produce a record');
  assert.equal(await page.inputValue('[name=value]'), 'two\nlines');
  assert.equal(await page.inputValue('[name=key]'), 'typed');
  assert.equal(records().length, 50);
}

async function ownPassword() {
  await page.goto(`${web}/access`);
  await find('tr:has-text("mira") a', 'New password').click();
  await shows('main', 'You stay signed in');
  await clickTwice(button('Change'));
  const password = await page.innerText('.secret');
  assert(await signsIn('mira', password), 'the shown password works');
  await page.reload();
  assert.equal(await page.innerText('.secret'), password);
  // A change logs in at the broker again, with the password that the session has.
  await page.goto(`${web}/topics/new?name=afterwards`);
  await button('Create').click();
  await shows('.result', 'Created afterwards');
}

async function phone() {
  let step = 0;
  const tap = async (selector, hasText) => {
    await shows(selector, hasText);
    await page.waitForLoadState();
    assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 390, page.url());
    await picture(++step);
    await find(selector, hasText).tap();
  };
  await tap('.tabbar a', 'Topics');
  await tap('main a.name', 'orders');
  await tap('a.btn', 'Produce');
  await page.fill('[name=value]', 'by thumb');
  await tap('main button', 'Preview');
  await tap('button.confirm', 'Produce');
  await shows('.result', 'at offset 50');
  assert.deepEqual(records().slice(50), ['by thumb']);

  await tap('.tabbar a', 'Groups');
  await tap('main a.name', 'billing');
  await tap('a.btn', 'Reset offsets');
  await page.fill('[name=to]', '20');
  await tap('button.confirm', 'Preview');
  await shows('td', /^20$/);
  assert.equal(offset(), 5);
  await tap('button.confirm', 'Reset offsets');
  await shows('.result', 'Reset the offsets');
  assert.equal(offset(), 20);

  await tap('.tabbar a', 'Topics');
  await tap('main a.name', 'orders');
  await tap('a.danger', 'Delete');
  await tap('button.confirm', 'Delete');
  await shows('.result', 'Deleted orders');
  assert.doesNotMatch(klamm('topic list'), /orders/);
  await tap('.result button', 'Undo');
  await shows('.result', 'Restored orders');
  assert.equal(records().length, 51);

  await tap('.tabbar a', 'More');
  await tap('main button', 'Sign out');
  await shows('[name=password]');
  await page.goto(`${web}/topics`);
  assert.equal(new URL(page.url()).pathname, '/login');
}

try {
  klamm('topic create orders -p 1');
  klamm('produce orders', 'old\n'.repeat(50));
  klamm('group reset-offsets billing --topic orders --to 5 --yes');
  await page.goto(`${web}/login`);
  await page.fill('[name=user]', 'mira');
  await page.fill('[name=password]', 'mira');
  await page.keyboard.press('Enter');
  await page.waitForURL(`${web}/`);
  await { doubleClick, back, ownPassword, phone }[scene]();
  assert.deepEqual(errors, []);
  console.log('all well');
} catch (e) {
  console.log(page.url(), await page.locator('body').innerText().then(text => text.slice(0, 2000)), errors);
  throw e;
} finally {
  await browser.close();
  proxy.close().closeAllConnections();
}
