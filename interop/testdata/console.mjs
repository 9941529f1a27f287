// Opens every page of the console in Chromium, at the widths of a phone, a tablet and a desktop, in light and dark colours.
// Reports errors in the browser's console, requests to other hosts, pages that scroll sideways, and serious findings
// of axe-core. With a folder as third
// argument it saves screenshots there. The fourth argument is the hostile name of a group and a subject.
import { createRequire } from 'node:module';

const [modules, web, pictures, hostile] = process.argv.slice(2);
const { chromium } = createRequire(modules + '/')('playwright-core');
const axeSource = createRequire(modules + '/')('axe-core').source;
const pages = ['/', '/brokers', '/brokers/1', '/topics', '/topics/new', '/topics/orders', '/topics/orders?tab=partitions', '/topics/orders?tab=settings', '/topics/orders?tab=groups',
  '/topics/orders?tab=access', '/topics/orders?tab=timeline', '/topics/orders/delete', '/groups', '/groups/billing', '/groups/billing/seek?to=now', '/deletions', '/undo?name=orders', '/controller', '/moves', '/moves/plan',
  '/access', '/access?who=checkout&may=write&kind=topic&name=orders', '/deletions/protect?pattern=pay*', '/topics/orders?partition=1&from=oldest', '/audit', '/more',
  '/topics?only=unused', '/topics/orders?as=hex&value=x', '/settings?of=topic/orders&key=retention.ms&value=1ms', '/selected/delete?topic=orders&topic=email-outbox', '/transactions', '/moves/elect', '/moves/balance', '/brokers/1/remove', '/topics/nothing-of-this-name',
  '/transitions?topic=orders', '/nothing-of-this-name', '/docs', '/docs/guide/concepts.md', '/docs/reference/export.md', '/docs?q=rack+awareness', '/topics/orders/truncate?before=all',
  '/schemas', '/schemas/payments-value', '/topics/payments/record?value={"amount":{"cents":1}}', '/topics/orders/record', '/access/rules',
  '/access/users?name=x', '/moves/plan/manual', '/trash/sessions', '/trash/sessions/purge', '/topics/new?name=zebra&keep=7'];
// The other pages must have the status 200.
const statuses = { '/topics/nothing-of-this-name': 404, '/nothing-of-this-name': 404, '/topics/new?name=zebra&keep=7': 400,
  '/brokers/1/remove': 409 };
// axe-core is slow, so it checks only these pages a second time, in the dark on a phone.
const colourful = ['/', '/topics/orders', '/groups/billing', '/deletions', '/controller', '/audit', '/schemas/payments-value',
  '/trash/sessions/purge', '/topics/new?name=zebra&keep=7', 'a password'];
const problems = [];

// seriousFindings runs in the page.
async function seriousFindings() {
  const { violations } = await window.axe.run({ resultTypes: ['violations'], preload: false });
  return violations.filter(v => ['serious', 'critical'].includes(v.impact)).map(v => `${v.id} at ${v.nodes[0].html}`);
}

const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--no-sandbox', '--disable-gpu', '--disable-background-networking'] });
try {
  const page = await browser.newPage({ reducedMotion: 'reduce', timezoneId: 'America/New_York' });
  let at = '', refusal; // the status of an error that the page is expected to have
  page.on('pageerror', e => problems.push(`${at}: ${e.message}`));
  page.on('console', m => {
    if (m.type() === 'error' && !m.text().includes(`a status of ${refusal}`)) problems.push(`${at}: ${m.text()}`);
  });
  page.on('dialog', d => { problems.push(`${at}: runs what a client has sent`); d.dismiss(); });
  page.on('request', r => { if (!r.url().startsWith(web) && !r.url().startsWith('data:')) problems.push(`${at}: asks ${r.url()}`); });
  const open = async path => {
    refusal = statuses[at = path];
    const status = (await page.goto(web + path)).status();
    if (status !== (refusal ?? 200)) problems.push(`${at}: has the status ${status}`);
  };
  const inspect = async () => {
    if (await page.locator('.early').count() || !(await page.title()).endsWith('- klamm')) problems.push(`${at}: keeps its placeholder, or has no title`);
    await page.evaluate(axeSource);
    await page.evaluate(() => document.querySelector('details')?.setAttribute('open', ''));
    for (const colorScheme of ['dark', 'light']) {
      await page.emulateMedia({ colorScheme });
      for (const width of [1440, 768, 390]) {
        await page.setViewportSize({ width, height: 900 });
        const wide = await page.evaluate(() => document.documentElement.scrollWidth);
        if (wide > width) problems.push(`${at}: ${wide} pixels wide on a screen of ${width}, ${colorScheme}`);
        if (colorScheme === 'light' ? width === 1440 : width === 390 && colourful.includes(at)) {
          problems.push(...(await page.evaluate(seriousFindings)).map(finding => `${at}, ${colorScheme}: ${finding}`));
        }
        if (pictures) await page.screenshot({ path: `${pictures}/${at.replace(/\W+/g, '-')}${colorScheme}-${width}.png`, fullPage: true });
      }
    }
  };
  for (const path of pages) {
    await open(path);
    await inspect();
  }
  await open('/access/users?name=checkout');
  at = 'a password';
  await page.locator('button.confirm').click();
  await page.locator('.secret').waitFor();
  await page.waitForLoadState();
  await inspect();
  // A group with markup and separators in its name has a page like any other.
  at = 'hostile group';
  await page.goto(web + '/groups');
  await page.locator('a.name', { hasText: hostile }).click();
  await page.locator('.head:has(.crumb) h1', { hasText: hostile }).waitFor();
  await page.locator('a', { hasText: 'Reset offsets' }).click();
  await page.locator('h1', { hasText: 'Reset the offsets of ' + hostile }).waitFor();
  // A record is encoded by the subject of its topic, whose versions can be compared, and which leads to its reference.
  at = 'schemas';
  await page.goto(web + '/topics/payments');
  await page.locator('a.btn', { hasText: 'Produce' }).click();
  await page.locator('[name=value]').fill('{"amount": {"cents": "12"}}');
  refusal = 400;
  await page.locator('button', { hasText: 'Preview' }).click();
  await page.locator('[role=alert]', { hasText: 'field amount.cents' }).waitFor();
  await page.locator('[name=value]').fill('{"amount": {"cents": 12}}');
  await page.locator('button', { hasText: 'Preview' }).click();
  await page.locator('button', { hasText: 'Produce' }).click();
  refusal = undefined;
  await page.locator('summary', { hasText: '{"amount":{"cents":12},"note":null}' }).waitFor();
  await page.locator('a', { hasText: 'payments-value' }).click();
  await page.locator('ins', { hasText: 'onerror' }).waitFor();
  await page.locator('[name=from]').selectOption('2');
  await page.locator('[name=version]').selectOption('1');
  await page.locator('button', { hasText: 'Compare' }).click();
  await page.locator('del', { hasText: 'onerror' }).waitFor();
  await page.locator('a', { hasText: hostile }).click();
  await page.locator('h1', { hasText: hostile }).waitFor();
  // The search works on a phone, and closes when it leads to a part of the same page.
  at = 'search';
  await page.goto(web + '/brokers');
  await page.locator('.find').click();
  await page.keyboard.type('disaster recovery');
  await page.locator('#find li:first-child a', { hasText: 'Backup and disaster recovery' }).click();
  await page.locator('#backup:target').waitFor();
  await page.locator('#find').waitFor({ state: 'hidden' });
  // The manual is searched.
  await page.goto(web + '/docs');
  await page.getByLabel('Search the manual').fill('rack awareness');
  await page.keyboard.press('Enter');
  await page.locator('.result a').first().click();
  await page.waitForURL('**/docs/guide/cluster.md#rack-awareness');
  // With the keyboard only: find a topic, open it, delete it, and restore it.
  at = 'keys';
  await page.setViewportSize({ width: 1440, height: 900 });
  await page.goto(web + '/');
  await page.keyboard.press('/');
  await page.keyboard.type('outbox');
  await page.locator('#find li a', { hasText: 'email-outbox' }).waitFor();
  await page.keyboard.press('Enter');
  await page.waitForURL('**/topics/email-outbox');
  await page.locator('a.danger').focus();
  await page.keyboard.press('Enter');
  await page.waitForURL('**/delete?preview=*');
  await page.locator('button.sure').focus();
  await page.keyboard.press('Enter');
  await page.locator('[role=status]', { hasText: 'Deleted email-outbox' }).waitFor();
  await page.locator('[role=status] button').focus();
  await page.keyboard.press('Enter');
  await page.locator('[role=status]', { hasText: 'Restored email-outbox' }).waitFor();
  const press = async (selector, hasText, key = 'Enter') => { await page.locator(selector, { hasText }).first().focus(); await page.keyboard.press(key); };
  const said = hasText => page.locator('[role=status]', { hasText }).waitFor();
  const type = async (selector, text) => { await page.locator(selector).focus(); await page.keyboard.type(text); await page.keyboard.press('Enter'); };
  // Create a topic, change a setting, and undo that from the audit.
  await page.goto(web + '/topics');
  await page.keyboard.press('c');
  await type('[name=name]', 'zebra');
  await press('button', 'Create');
  await said('Created zebra');
  const changeAndUndo = async days => {
    await page.goto(web + '/topics/zebra?tab=settings&key=retention.ms');
    await type('[name=value]', days + 'd');
    await press('button', 'Change');
    await said(`retention.ms is now ${days} days`);
    await page.goto(web + '/audit');
    await press('td a', 'Undo');
  };
  await changeAndUndo(3); // a shorter retention has an undo entry
  await press('button.main-act', 'Undo');
  await said('Brought back the settings');
  await changeAndUndo(9);
  await press('button', 'Change');
  await said('(was 9 days)');
  await page.goto(web + '/deletions');
  await press('a[title="Make final"]', '');
  await type('[name=confirm]', 'zebra');
  await said('The change is final');
  await page.goto(web + '/topics/zebra?tab=settings');
  // Sort a table, put a topic on top, select it with another, and delete both.
  await press('th', 'Setting');
  await press('th', 'Setting');
  await page.locator('tbody tr:first-child', { hasText: 'unclean.leader' }).waitFor();
  await page.goto(web + '/topics');
  await press('[data-star=zebra]', '');
  await page.locator('tbody tr:first-child', { hasText: 'zebra' }).waitFor();
  await press('[type=checkbox][value=zebra]', '', 'Space');
  await press('[type=checkbox][value=scratch]', '', 'Space');
  await press('.selected button', 'Delete');
  await type('[name=confirm]', 'delete 2');
  await said(/Deleted scratch.* zebra/);
  // Write a record, move offsets, and set a quota.
  await page.goto(web + '/topics/orders/record');
  await page.locator('[name=value]').focus();
  await page.keyboard.type('{}');
  await press('button', 'Preview');
  await press('button', 'Produce');
  await said('Written to partition');
  await page.goto(web + '/groups/billing/seek?to=now');
  await press('button', 'Reset offsets');
  await said('Reset the offsets');
  await page.goto(web + '/access');
  await page.locator('[name=client]').focus();
  await page.keyboard.type('billing');
  await type('[name=value]', '1MB');
  await press('button', 'Change');
  await said('user=billing now has produce=');
  await page.waitForLoadState();
  await page.keyboard.press('?');
  await page.locator('#keys[open]').waitFor();
  // Delete records, and bring them back.
  await page.goto(web + '/topics/orders');
  await type('[name=before]', 'all');
  await page.locator('h1', { hasText: 'Delete 101 records' }).waitFor();
  await type('[name=confirm]', 'orders');
  await page.locator('.empty', { hasText: 'All its records were deleted' }).waitFor();
  await press('[role=status] button', 'Undo'); // an undo with a warning has a preview
  await page.locator('main .note.warn').first().waitFor();
  await press('button.main-act', 'Undo');
  await said(/Brought back .*101 records/);
  // The clock is in UTC, although the browser is in New York.
  await page.clock.setFixedTime('2026-12-17T14:30:00Z');
  await page.goto(web + '/');
  await page.locator('.live time', { hasText: '14:30:00 UTC' }).waitFor();
  // Only controls that the keyboard reaches can do something.
  for (const path of pages) {
    await open(path);
    const unreachable = await page.locator('.btn:not(a[href], button), main :is(a, button, input, select)[tabindex="-1"]:not(svg *)').count();
    if (unreachable) problems.push(`${at}: the keyboard does not reach ${unreachable} controls`);
  }
} catch (e) {
  problems.push(e.stack);
} finally {
  await browser.close();
}
if (problems.length) { console.log([...new Set(problems)].join('\n')); process.exit(1); }
console.log('all well');
