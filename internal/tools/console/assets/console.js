// Keeps a page current, and makes it usable by keys. Every page works without this script.
'use strict';
const $ = (s, e = document) => e.querySelector(s);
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

// morph makes the children of one element equal to those of another. It leaves alone what is the same, what is being typed,
// and what somebody has opened. Elements with an id, such as rows of records, keep their state when others appear above them.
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
  if (o.contains(document.activeElement) && o.matches('form:not(.selection), input, select, textarea')) return;
  const open = o.open;
  for (const a of [...o.attributes]) if (!n.hasAttribute(a.name)) o.removeAttribute(a.name);
  for (const a of n.attributes) if (o.getAttribute(a.name) !== a.value) o.setAttribute(a.name, a.value);
  if (o.nodeName === 'DETAILS') o.open = open;
  morph(o, n);
}

// The stream sends the main part of the page, and then the lines that change.
const live = $('.live'), main = $('main');
let held = false, tail, seen = Date.now(), lines = [], due = 0;
function state() {
  if (!live) return;
  const late = Date.now() - seen > 12000;
  live.classList.toggle('late', late && !held);
  live.classList.toggle('held', held);
  $('span', live).textContent = tail ? 'Live tail' : held ? 'Paused' : late ? 'Last seen' : 'Live';
}
// After a pause several events can arrive together. Only the newest version is shown.
function show() {
  due = due || requestAnimationFrame(() => {
    due = 0;
    if (held || !lines.length) return;
    const t = document.createElement('template');
    t.innerHTML = lines.join('\n');
    arrange(t.content);
    const { health, waiting, brokers } = $('[data-health]', t.content).dataset; // for the frame
    morph(main, t.content);
    $('.cluster .dot').className = 'dot ' + health;
    $('.cluster b').textContent = brokers;
    for (const count of document.querySelectorAll('[data-waits]')) { count.textContent = waiting; count.hidden = waiting === '0'; }
  });
}
if (live && main && main.dataset.live) {
  let stream;
  const arrived = () => {
    seen = Date.now();
    $('time', live).textContent = new Date().toISOString().slice(11, 19) + ' UTC';
    state();
  };
  const open = () => {
    stream = new EventSource(base + '/live?page=' + encodeURIComponent(main.dataset.live));
    stream.addEventListener('main', e => {
      if (e.data) { lines = e.data.split('\n'); show(); }
      arrived();
    });
    stream.addEventListener('error', () => { // a broken stream goes on by itself, a refused one does not
      if (stream.readyState === EventSource.CLOSED) setTimeout(again, 5000);
    });
    stream.addEventListener('lines', e => {
      for (const line of e.data.split('\n')) {
        const at = line.indexOf(' ');
        lines[line.slice(0, at)] = line.slice(at + 1);
      }
      show();
      arrived();
    });
  };
  const again = async () => {
    if (document.hidden) return;
    const page = await fetch(location, { redirect: 'manual' }).catch(() => null);
    if (page && page.type === 'opaqueredirect') location.reload(); else open(); // the session has ended
  };
  open();
  document.addEventListener('visibilitychange', () => { if (document.hidden) stream.close(); else open(); });
  setInterval(state, 1000);
}

// The live tail of a topic: new records appear above the others. The rest of the page holds still meanwhile.
function follow(button) {
  held = !tail;
  button.textContent = tail ? 'Live tail' : 'Stop';
  if (tail) { tail.close(); tail = null; return state(); }
  tail = new EventSource(button.dataset.tail);
  state();
  tail.addEventListener('share', e => { $('.share').textContent = e.data; });
  tail.addEventListener('rows', e => {
    const t = document.createElement('template'), rows = $('.msgs tbody');
    if (!rows) return location.reload();
    t.innerHTML = e.data;
    rows.prepend(t.content);
    while (rows.children.length > 500) rows.lastElementChild.remove();
  });
}
document.addEventListener('click', e => { const b = e.target.closest('[data-tail]'); if (b) follow(b); });

// A search goes on by itself, step by step, until it has filled a page or the person stops it.
async function search() {
  let stopped = false;
  for (let next; (next = $('[data-searching]')) && !stopped && document.querySelectorAll('.msgs tbody tr').length < 50;) {
    const stop = Object.assign(document.createElement('button'), { className: 'btn small', textContent: 'Stop' });
    stop.onclick = () => { stopped = stop.disabled = true; };
    next.replaceWith(stop);
    const text = await fetch(next.href).then(r => r.text(), () => '');
    const page = new DOMParser().parseFromString(text, 'text/html'), rows = $('.msgs tbody');
    if (!$('.paging', page)) return stop.replaceWith(next); // its page has the reason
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
    document.body.appendChild(Object.assign(document.createElement('datalist'), { id: 'filters' })).append(new Option(localStorage[key]));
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
  if (e.ctrlKey || e.metaKey || e.altKey || e.target.matches('input, textarea, select')) return;
  if (go && pages[e.key]) { location = base + pages[e.key]; return; }
  go = e.key === 'g';
  if (e.key === '/') { e.preventDefault(); finder(); }
  if (e.key === '?') $('#keys').showModal();
  if (e.key === 'Enter' && e.target.matches('th')) e.target.click();
  $(`[data-key="${CSS.escape(e.key)}"]`)?.click();
  if (e.key === '.') { held = !held; state(); show(); }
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
  const tip = $('.tip', chart) || chart.appendChild(Object.assign(document.createElement('div'), { className: 'tip' }));
  tip.textContent = values[Math.max(0, Math.min(values.length - 1, Math.round(part * (values.length - 1))))];
  tip.style.left = Math.max(30, Math.min(box.width - 30, part * box.width)) + 'px';
});

// The button of a deletion works once the name is typed.
document.addEventListener('input', e => {
  const name = e.target.dataset.name;
  if (name) $('.sure', e.target.form).disabled = e.target.value !== name;
});
document.querySelectorAll('[data-name]').forEach(i => { $('.sure', i.form).disabled = true; });
