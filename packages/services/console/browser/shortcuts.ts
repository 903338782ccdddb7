import { copy } from './copy.ts'
import { visit } from './visit.ts'

const ROWS = 'main .list tbody tr:has(th a, td a)'
const SECOND_KEY_MS = 1_500

let wentAt = -Infinity

/** Handles the keyboard shortcuts that `?` lists. */
export function addKeys(): void {
  addEventListener('keydown', (event) => {
    const { target, key, ctrlKey, metaKey, altKey } = event
    const isTyping =
      target instanceof Element && target.matches('input:not([type=radio], [type=checkbox]), textarea, select')
    if (key === 'Enter' && (ctrlKey || metaKey) && target instanceof HTMLTextAreaElement) target.form?.requestSubmit()
    if (isTyping || ctrlKey || metaKey || altKey) return
    if (performance.now() - wentAt < SECOND_KEY_MS) {
      wentAt = -Infinity
      click(`#nav a[data-key="${CSS.escape(key.toUpperCase())}"]`)
    } else if (SHORTCUTS[key] === undefined) return
    else SHORTCUTS[key]()
    event.preventDefault()
  })
}

const SHORTCUTS: Readonly<Record<string, () => void>> = {
  '/': () => (find('main input[type=search]') ?? find('#jump'))?.focus(),
  '?': () => find('#keys')?.showPopover(),
  g: () => (wentAt = performance.now()),
  j: () => moveTo(1),
  k: () => moveTo(-1),
  Escape: () => click('main a[data-close]'),
  '[': () => click('.tabs li:has(+ li [aria-current]) a'),
  ']': () => click('.tabs li:has([aria-current]) + li a'),
  l: () => click('main [data-live]'),
  y: () => copy(location.href),
}

/** Selects the next or previous row. In lists with a side pane, it also opens the row. */
function moveTo(step: 1 | -1): void {
  const rows = [...document.querySelectorAll<HTMLElement>(ROWS)]
  const at = rows.findIndex((row) => row.contains(document.activeElement) || row.classList.contains('on'))
  const link = rows[at < 0 ? 0 : Math.min(rows.length - 1, Math.max(0, at + step))]?.querySelector('a')
  link?.focus()
  if (link?.hasAttribute('data-open') === true) void visit(link.href, 'replace')
}

function find(selector: string): HTMLElement | null {
  return document.querySelector<HTMLElement>(selector)
}

function click(selector: string): void {
  find(selector)?.click()
}
