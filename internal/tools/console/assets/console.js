// Keeps a page current, and makes it usable by keys. Every page works without this script.
'use strict';
const $ = (s, e = document) => e.querySelector(s);
const $$ = (s, e = document) => [...e.querySelectorAll(s)];
const element = (tag, properties) => Object.assign(document.createElement(tag), properties);
const base = new URL('..', document.currentScript.src).pathname.slice(0, -1); // the path of web.url
for (const early of document.querySelectorAll('.early')) early.remove(); // versions of a late page

// Light or dark, as the person chose it here.
const root = document.documentElement;
root.classList.add('js');
if (localStorage.theme) root.dataset.theme = localStorage.theme;
document.addEventListener('click', e => {
  if (!e.target.closest('[data-theme-switch]')) return;
  const dark = root.dataset.theme ? root.dataset.theme === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
  localStorage.theme = root.dataset.theme = dark ? 'light' : 'dark';
});

const fields = 'input, select, textarea';

// isEdited reports whether a field differs from what the server has sent.
function isEdited(field) {
  if (field.matches('[type=checkbox], [type=radio]')) return field.checked !== field.defaultChecked;
  // Browsers adjust a default, for example to the first option, so only a reset shows it.
  const form = element('form'), sent = form.appendChild(field.cloneNode(true));
  form.reset();
  return field.options ? [...field.options].some((o, i) => o.selected !== sent[i].selected) : field.value !== sent.value;
}

// A page never takes away what somebody reads. inUse returns the elements in a part of the page that the person has
// opened, edited or selected text in. Whatever removes or replaces elements by itself must ask it first.
function inUse(part) {
  const selection = getSelection(), range = selection.isCollapsed ? null : selection.getRangeAt(0);
  const used = [...$$('details[open]:not([data-sent-open])', part), ...$$(fields, part).filter(isEdited)];
  return range?.intersectsNode(part) ? [...used, part] : used;
}
function markSentOpen(page) {
  for (const details of $$('details[open]', page)) details.dataset.sentOpen = '';
}
markSentOpen(document);

// morph makes the children of one element equal to those of another. It leaves alone what is the same, and the form
// with the focus. Elements with an id, such as rows of records, stay the same ones when others appear above them.
function morph(from, to) {
  const wanted = new Set([...to.children].map(n => n.id));
  for (const o of [...from.children]) if (o.id && !wanted.has(o.id)) o.remove();
  const known = new Map([...from.children].filter(o => o.id).map(o => [o.id, o]));
  let at = from.firstChild;
  for (const n of [...to.childNodes]) {
    let o = n.id ? known.get(n.id) : at;
    while (!n.id && o && o.id) o = o.nextSibling;
    if (!o) { from.insertBefore(n.cloneNode(true), at); continue; }
    if (o === at) at = at.nextSibling; else from.insertBefore(o, at);
    update(o, n);
  }
  while (at) { const next = at.nextSibling; at.remove(); at = next; }
}
function update(o, n) {
  if (o.isEqualNode(n)) return;
  if (o.nodeName !== n.nodeName || o.nodeType !== 1) return o.replaceWith(n.cloneNode(true));
  if (o.contains(document.activeElement) && o.matches('form:not(.selection), ' + fields)) return;
  if (o.matches(fields)) return o.replaceWith(n.cloneNode(true)); // one that was ever edited ignores its attributes
  const open = o.open;
  for (const a of [...o.attributes]) if (!n.hasAttribute(a.name)) o.removeAttribute(a.name);
  for (const a of n.attributes) if (o.getAttribute(a.name) !== a.value) o.setAttribute(a.name, a.value);
  if (o.nodeName === 'DETAILS') o.open = open;
  morph(o, n);
}

// The stream sends the main part of the page, and then the lines that change.
const live = $('.live'), main = $('main');
let lines = [], waiting = false, due = 0; // the newest version, and whether the page has yet to show it
let seen = Date.now(), broken = false; // of the stream
let failure = [], signedOut = false; // why there is no newer version: the title and the text of an error page
let paused = false, tail;

// state says whether the page is current, and why not.
function state() {
  if (!main) return;
  const late = Date.now() - seen > 12000, reading = main.dataset.live && inUse(main).length > 0;
  const [title, text] = broken && late ? ['The console does not answer', 'This page retries by itself.'] : failure;
  if (signedOut) {
    const here = location.pathname.slice(base.length) + location.search;
    notify('Your session has ended, so this page is not current.', 'Sign in', `${base}/login?to=${encodeURIComponent(here)}`);
  } else if (title && title !== $('h1', main)?.textContent) { // the page may be that error
    notify(`This page is not current. ${title}. ${text}`, 'Reload', location.pathname + location.search);
  } else {
    $('#outdated')?.remove();
  }
  if (!live) return;
  const outdated = signedOut || Boolean(title), held = !tail && (paused || reading);
  live.classList.toggle('late', outdated || late && !held);
  live.classList.toggle('held', !outdated && Boolean(held));
  write($('span', live), outdated ? 'Not current' : tail ? 'Live tail' : paused ? 'Paused' :
    reading ? 'Paused while you read' : late ? 'Last seen' : 'Live');
}
// write leaves the same text alone, because it may be selected, and a screen reader would repeat it.
function write(e, text) {
  if (e.textContent !== text) e.textContent = text;
}
function notify(text, action, href) {
  if (!$('#outdated')) {
    main.before(element('div', { id: 'outdated', className: 'note warn said', role: 'alert' }));
    $('#outdated').append(element('span', { className: 'grow' }), element('a', { className: 'btn small' }));
  }
  write($('#outdated span'), text);
  write(Object.assign($('#outdated a'), { href }), action);
}

// show brings the page to the newest version, unless it must hold still. Several events can arrive together.
function show() {
  due ||= requestAnimationFrame(() => {
    due = 0;
    state();
    if (!waiting || paused || tail || signedOut || failure.length || inUse(main).length) return;
    waiting = false;
    const page = element('template', { innerHTML: lines.join('\n') }).content;
    arrange(page);
    markSentOpen(page);
    const frame = $('[data-health]', page).dataset;
    morph(main, page);
    tailed = null;
    setButtons();
    stamp();
    $('.cluster .dot').className = 'dot ' + frame.health;
    write($('.cluster b'), frame.brokers);
    for (const count of $$('[data-waits]')) {
      write(count, frame.waiting);
      count.hidden = frame.waiting === '0';
    }
  });
}
function stamp() {
  $('time', live).textContent = new Date(seen).toISOString().slice(11, 19) + ' UTC';
}
// A refused stream does not tell its reason. Only a page does, by leading to the sign-in.
async function checkSession() {
  const page = await fetch(base + '/more', { redirect: 'manual' }).catch(() => null);
  if (page) signedOut = page.type === 'opaqueredirect';
  state();
}
if (live && main?.dataset.live) {
  let stream, retry;
  const open = () => {
    stream?.close();
    clearTimeout(retry);
    if (document.hidden) return;
    stream = new EventSource(base + '/live?page=' + encodeURIComponent(main.dataset.live));
    const on = (name, take) => stream.addEventListener(name, e => {
      seen = Date.now();
      broken = signedOut = false;
      failure = [];
      if (e.data) take(e.data.split('\n'));
      if (!waiting && !failure.length) stamp(); // the page is still right
      show();
    });
    on('main', all => { lines = all; waiting = true; });
    on('lines', changed => {
      for (const line of changed) {
        const at = line.indexOf(' ');
        lines[line.slice(0, at)] = line.slice(at + 1);
      }
      waiting = true;
    });
    on('failed', ([title, ...text]) => { failure = [title, text.join(' ')]; });
    stream.addEventListener('error', () => {
      broken = true;
      if (stream.readyState !== EventSource.CLOSED) return; // a broken stream goes on by itself, a refused one does not
      retry = setTimeout(open, 5000);
      checkSession();
    });
  };
  open();
  document.addEventListener('visibilitychange', open);
  for (const name of ['toggle', 'input', 'selectionchange']) document.addEventListener(name, show, true);
  setInterval(show, 1000);
}

// The live tail of a topic: new records appear above the others. The rest of the page holds still meanwhile.
const tailRows = 500;
let tailed; // the choice of the rows in the table, if a tail has changed it
function follow(button) {
  const form = button.form, names = ['filter', 'haskey', 'partition', 'as', 'committed'];
  const choice = String(new URLSearchParams([...new FormData(form)].filter(([name]) => names.includes(name))));
  if (tailed ? tailed !== choice : names.some(name => isEdited(form.elements[name]))) { // the rows are those of another
    trim(0);
    $('.paging')?.remove();
  }
  tailed = choice;
  tail?.close();
  const stream = tail = new EventSource(`${button.dataset.tail}?${choice}`), say = text => write($('.share'), text);
  let failed = false, gap = '';
  button.textContent = 'Stop';
  say('The live tail is starting.');
  state();
  stream.addEventListener('rows', e => addRows(element('template', { innerHTML: e.data }).content));
  stream.addEventListener('share', e => { failed = false; say(e.data + gap); });
  stream.addEventListener('failed', e => { failed = true; say(e.data); });
  stream.addEventListener('error', async () => {
    if (stream.readyState !== EventSource.CLOSED) { // it goes on by itself
      gap = ' Records that were written during the interruption are missing.';
      if (!failed) say('The live tail is interrupted, because the console does not answer. It retries by itself.');
      return;
    }
    const refusal = await fetch(stream.url).catch(() => null); // a stream hides the text
    const reason = refusal && !refusal.ok ? await refusal.text() : await refusal?.body.cancel();
    if (tail !== stream) return;
    unfollow(button);
    say(`The live tail has stopped. ${reason ?? 'Start it again.'}`);
    if (refusal?.status === 403) checkSession();
  });
}
function unfollow(button) {
  tail.close();
  tail = null;
  waiting = lines.length > 0; // the tail has changed the table
  button.textContent = 'Live tail';
  write($('.share'), '');
  show();
}
function addRows(rows) {
  if (!$('.msgs')) $('.found').replaceChildren($('.found template').content);
  const body = $('.msgs tbody'), top = row => row.getBoundingClientRect().top;
  const isVisible = row => top(row) < innerHeight && row.getBoundingClientRect().bottom > 0;
  const read = [...body.rows].find(row => inUse(row).length && isVisible(row)), was = read && top(read);
  body.prepend(rows);
  trim(tailRows);
  if (read) scrollBy(0, top(read) - was); // it stays under the person's eyes
}
function trim(kept) {
  for (const row of $$('.msgs tbody tr').slice(kept)) if (!inUse(row).length) row.remove();
}
document.addEventListener('click', e => {
  const button = e.target.closest('[data-tail]');
  if (button) (tail ? unfollow : follow)(button);
});
document.addEventListener('change', e => {
  const button = tail && e.target.form && $('[data-tail]', e.target.form);
  if (button) follow(button);
});

// A search goes on by itself, step by step, until it has filled a page or the person stops it.
async function search() {
  let stopped = false;
  for (let next; (next = $('[data-searching]')) && !stopped && !tail && document.querySelectorAll('.msgs tbody tr').length < 50;) {
    const stop = element('button', { className: 'btn small', textContent: 'Stop' });
    stop.onclick = () => { stopped = stop.disabled = true; };
    next.replaceWith(stop);
    const text = await fetch(next.href).then(r => r.text(), () => '');
    const page = new DOMParser().parseFromString(text, 'text/html'), rows = $('.msgs tbody');
    if (tail || !$('.paging', page)) return stop.replaceWith(next); // its page has the reason
    if (rows) rows.append(...page.querySelectorAll('.msgs tbody tr')); else $('.found').replaceWith($('.found', page));
    $('.paging').replaceWith($('.paging', page));
  }
}
search();

// A click on the head of a table sorts it, unless the server does. The order stays when the page is updated.
const orders = {}, units = { kB: 1e3, MB: 1e6, GB: 1e9, TB: 1e12, µs: 1e-6, ms: 1e-3, min: 60, h: 3600, day: 86400, days: 86400 };
function amount(text) {
  const m = text.match(/^([\d,.]+) ?([a-zµ]*)/i);
  return m ? parseFloat(m[1].replaceAll(',', '')) * (units[m[2]] || 1) : -1;
}
function arrange(page) {
  for (const table of page.querySelectorAll('table:not([data-sorted])')) {
    const heads = [...table.rows[0].cells], [at, sign] = orders[table.rows[0].textContent] || [], body = table.tBodies[0];
    heads.forEach((h, i) => { if (h.textContent) h.tabIndex = 0; h.ariaSort = i !== at ? null : sign > 0 ? 'ascending' : 'descending'; });
    if (!sign) continue;
    const text = row => row.cells[at].textContent, compare = heads[at].matches('.n') ? (a, b) => amount(a) - amount(b) : new Intl.Collator('en', { numeric: true }).compare;
    body.append(...[...body.rows].sort((a, b) => sign * compare(text(a), text(b))));
  }
}
arrange(document);
document.addEventListener('click', e => {
  const head = e.target.closest('th[tabindex]'), star = e.target.dataset.star;
  if (head) {
    orders[head.parentNode.textContent] = [head.cellIndex, (head.ariaSort ? head.ariaSort === 'ascending' : head.matches('.n')) ? -1 : 1];
    arrange(document);
  }
  if (!star) return;
  const stars = new Set(document.cookie.match(/klamm_stars=([^;]+)/)?.[1].split(':'));
  if (!stars.delete(star)) stars.add(star);
  document.cookie = `klamm_stars=${[...stars].join(':')};path=${base}/;max-age=31536000;samesite=strict`;
  location.reload();
});

// The last filter of a topic is offered again.
const kept = $('[data-keep]');
if (kept) {
  const key = 'filter ' + kept.dataset.keep;
  if (new URLSearchParams(location.search).has('filter')) localStorage[key] = kept.value;
  else if (localStorage[key]) {
    document.body.appendChild(element('datalist', { id: 'filters' })).append(new Option(localStorage[key]));
  }
}

// A click anywhere in a row opens its page.
document.addEventListener('click', e => {
  const row = e.target.closest('tr.pick');
  if (row && !e.target.closest('a, button, input') && !String(getSelection())) $('a.name', row).click();
});

// Keys: / finds, g and a letter opens a page, j and k move over rows, . holds the page still.
const pages = { o: '/', b: '/brokers', t: '/topics', g: '/groups', d: '/deletions', c: '/controller', r: '/moves', u: '/access', a: '/audit' };
let go = false;
document.addEventListener('keydown', e => {
  if (e.key === 'k' && (e.ctrlKey || e.metaKey)) { e.preventDefault(); return finder(); }
  if (e.ctrlKey || e.metaKey || e.altKey || e.target.matches(fields)) return;
  if (go && pages[e.key]) { location = base + pages[e.key]; return; }
  go = e.key === 'g';
  if (e.key === '/') { e.preventDefault(); finder(); }
  if (e.key === '?') $('#keys').showModal();
  if (e.key === 'Enter' && e.target.matches('th')) e.target.click();
  $(`[data-key="${CSS.escape(e.key)}"]`)?.click();
  if (e.key === '.') { paused = !paused; show(); }
  if (e.key === 'f') { const f = $('.tools input.field'); if (f) { f.focus(); e.preventDefault(); } }
  if (e.key === 'j' || e.key === 'k') {
    const rows = [...document.querySelectorAll('tbody a.name, .finding a')], at = rows.indexOf(document.activeElement);
    const next = rows[e.key === 'j' ? at + 1 : Math.max(at - 1, 0)];
    if (next) next.focus();
  }
});

// The finder: topics, groups, brokers and pages by a part of their name.
function finder() {
  let f = $('#find');
  if (!f) {
    f = document.createElement('dialog');
    f.id = 'find';
    f.innerHTML = '<div><input placeholder="Find a topic, group, broker, page" aria-label="Find"><ul class="hits"></ul></div>';
    document.body.append(f);
    const input = $('input', f), list = $('ul', f);
    const mark = at => [...list.children].forEach((li, i) => li.setAttribute('aria-selected', i === at));
    let at = 0, asked = 0;
    const show = async () => {
      const mine = ++asked, r = await fetch(base + '/find?q=' + encodeURIComponent(input.value));
      if (mine === asked && r.ok) { list.innerHTML = await r.text(); mark(at = 0); }
    };
    input.addEventListener('input', show);
    input.addEventListener('keydown', e => {
      const n = list.children.length;
      if (e.key === 'ArrowDown') mark(at = Math.min(at + 1, n - 1));
      else if (e.key === 'ArrowUp') mark(at = Math.max(at - 1, 0));
      else if (e.key === 'Enter') $('[aria-selected=true] a', list)?.click();
      else return;
      e.preventDefault();
    });
    // A link to a part of this page loads nothing, so the dialog would stay.
    f.addEventListener('click', e => { if (e.target === f || e.target.closest('a')) f.close(); });
    show();
  }
  f.showModal();
  $('input', f).select();
}
const find = $('.find');
if (find) find.addEventListener('click', e => { e.preventDefault(); finder(); });

// The value under the pointer, in charts that carry their values.
document.addEventListener('pointermove', e => {
  const chart = e.target.closest && e.target.closest('[data-v]');
  document.querySelectorAll('.tip').forEach(t => { if (!chart || t.parentNode !== chart) t.remove(); });
  if (!chart) return;
  const values = chart.dataset.v.split('|'), box = chart.getBoundingClientRect(), part = (e.clientX - box.left) / box.width;
  const tip = $('.tip', chart) || chart.appendChild(element('div', { className: 'tip' }));
  tip.textContent = values[Math.max(0, Math.min(values.length - 1, Math.round(part * (values.length - 1))))];
  tip.style.left = Math.max(30, Math.min(box.width - 30, part * box.width)) + 'px';
});

// The main button of a preview carries out what the page shows. So while a field differs from that, it asks for a new
// preview instead. Otherwise, a button that loses data works once the name is typed.
const sentButtons = new WeakMap();
function setButtons() {
  for (const form of $$('form[data-preview], form:has([data-name])')) {
    const button = $('button.confirm', form) ?? $('.sure', form), name = $('[data-name]', form);
    if (!button) continue;
    if (!sentButtons.has(button)) sentButtons.set(button, button.cloneNode(true));
    const sent = sentButtons.get(button);
    const edited = form.matches('[data-preview]') && $$(`.fields :is(${fields})`, form).some(isEdited);
    const label = edited ? 'Preview' : sent.innerHTML;
    if (button.innerHTML !== label) button.innerHTML = label; // a new text between press and release would lose the click
    button.className = sent.className;
    if (edited) {
      button.classList.remove('danger', 'sure');
      button.classList.add('main-act');
    }
    button.formNoValidate = edited || sent.formNoValidate;
    button.disabled = !edited && (sent.disabled || Boolean(name) && name.value.trim() !== name.dataset.name);
    button.setAttribute('autocomplete', 'off'); // or Firefox would restore disabled, as if the server had sent it
  }
}
setButtons();
for (const name of ['input', 'change']) document.addEventListener(name, setButtons);
addEventListener('pageshow', () => setTimeout(setButtons)); // on Back, browsers fill in the fields without an event

// On a fast link, the second half of a double click hits the next page, whose button may be at the same place: that of
// a new preview, or the Undo of an undo. Nobody has read that page yet.
let wasClicked = false;
document.addEventListener('click', e => {
  if (e.detail > 1 && !wasClicked && e.target.closest('form[method=post] button')) e.preventDefault();
  else wasClicked = true;
});
