// Signs in to two consoles at Keycloak. The broker of the second one expects another audience.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';

const [modules, web, refusing, issuer] = process.argv.slice(2);
const { chromium } = createRequire(modules + '/')('playwright-core');
const tokenLife = 20_000; // see keycloak.json

const browser = await chromium.launch({ executablePath: '/usr/bin/chromium', args: ['--disable-gpu', '--disable-background-networking'] });
const page = await browser.newPage();
page.setDefaultTimeout(120_000);
const toProvider = page.getByRole('link', { name: 'Sign in with localhost' });
const signOut = page.getByRole('button', { name: 'Sign out' });

async function typePassword() {
  await page.locator('#username').fill('anna');
  assert.ok(page.url().startsWith(issuer));
  await page.locator('#password').fill("anna's password");
  await page.locator('#kc-login').click();
}

async function textOf(address) {
  await page.goto(address);
  return page.locator('body').innerText();
}

async function checkPermissions() {
  const topics = await textOf(web + '/topics');
  assert.match(topics, /anna/);
  assert.match(topics, /orders/);
  assert.doesNotMatch(topics, /salaries/);
  assert.match(await textOf(web + '/topics/orders'), /first-order/);
  assert.doesNotMatch(await textOf(web + '/topics/salaries'), /a-salary/);
}

// Waits until every token issued so far has expired. An open page of the console would renew it.
async function outliveTokens() {
  await page.goto('about:blank');
  await page.waitForTimeout(tokenLife + 1000);
}

try {
  // The sign-in leads back to the page that was asked for, with the user's ACLs.
  await page.goto(web + '/topics');
  await toProvider.click();
  await typePassword();
  await signOut.waitFor();
  assert.equal(page.url(), web + '/topics');
  await checkPermissions();

  // Keycloak takes each refresh token only once, so the second renewal needs the one from the first.
  for (let i = 0; i < 2; i++) {
    await outliveTokens();
    await checkPermissions();
  }

  // Signing out ends the console's session, also for a copy of its cookie. That of the provider stays.
  const cookies = await page.context().cookies(web);
  await signOut.click();
  await toProvider.waitFor();
  await page.context().addCookies(cookies);
  assert.doesNotMatch(await textOf(web + '/topics'), /orders/);
  await toProvider.click();
  await signOut.waitFor();

  // Signing out at the provider ends the console's session with its token.
  await page.goto(issuer + '/protocol/openid-connect/logout');
  await page.locator('#kc-logout').click();
  await page.getByRole('heading', { name: 'You are logged out' }).waitFor();
  await outliveTokens();
  assert.doesNotMatch(await textOf(web + '/topics'), /orders/);
  await toProvider.waitFor();

  await page.goto(refusing + '/topics');
  await toProvider.click();
  await typePassword();
  const refusal = await page.getByRole('alert').innerText();
  for (const cause of ['sasl.oauthbearer.expected.audience', 'kafka', 'klamm-console']) assert.ok(refusal.includes(cause), refusal);

  // This console has prompt=login, so the provider asks for the password although it has a session.
  await toProvider.click();
  await page.locator('#kc-attempted-username').waitFor();
  await page.locator('#password').waitFor();
  console.log('all well');
} catch (e) {
  console.log(`at ${page.url()}:\n${await page.locator('body').innerText()}`);
  throw e;
} finally {
  await browser.close();
}
