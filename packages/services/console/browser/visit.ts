import { Idiomorph } from 'idiomorph'
import { markDisconnected } from './disconnected.ts'

/** The request timeout. Without it, a connection that fails silently would stop all further refreshes. */
const TIMEOUT_MS = 60_000
/** How long a refresh may take before the page says that it is disconnected. */
const PATIENCE_MS = 5_000

/**
 * How a page is visited. Both `push` and `open` add an entry to the browser's history, but `open` keeps the scroll
 * position. Both `replace` and `edit` replace the entry, but `edit` keeps what the user has typed, as a `refresh` does.
 */
type How = 'push' | 'open' | 'replace' | 'edit' | 'keep' | 'refresh'

/** Aborts requests that have been superseded. */
let asking = new AbortController()
/** The signal of the user's pending navigation, or null once that page is shown. */
let awaited: AbortSignal | null = null

/**
 * Navigates without a full page load. Unchanged elements keep their focus, scroll position and input.
 *
 * A `refresh` is skipped while a navigation by the user is in progress.
 */
export async function visit(address: string, how: How): Promise<boolean> {
  if (how === 'refresh' && awaited !== null) return false
  asking.abort()
  asking = new AbortController()
  const { signal } = asking
  awaited = how === 'refresh' ? null : signal
  const askedMs = Date.now()
  const impatience = how === 'refresh' ? setTimeout(() => markDisconnected(askedMs), PATIENCE_MS) : undefined
  try {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)])
    const answer = await fetch(address, { headers: { accept: 'text/html' }, signal: limit })
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html')
    if (signal.aborted) return false
    if (!hasSameFrame(page)) {
      // Stay on this page if a refresh gets an error page, as from a proxy while the console restarts.
      if (how === 'refresh' && !answer.ok) throw new Error(`status ${answer.status}`)
      location.assign(answer.url)
      return true
    }
    if (how !== 'keep' && how !== 'refresh')
      history[how === 'push' || how === 'open' ? 'pushState' : 'replaceState'](null, '', answer.url)
    show(page, how)
    return true
  } catch {
    if (signal.aborted) return false
    if (how === 'push' || how === 'open') location.assign(address)
    else markDisconnected(askedMs)
    return false
  } finally {
    clearTimeout(impatience)
    if (awaited === signal) awaited = null
  }
}

/** Whether a page can be shown in place. The login page has no menu, and another tab may have changed the user. */
function hasSameFrame(page: Document): boolean {
  const [user, nextUser] = [document, page].map((each) => each.querySelector('.user')?.textContent)
  return page.querySelector('#nav') !== null && user === nextUser
}

function show(page: Document, how: How): void {
  const callbacks = { beforeAttributeUpdated: how === 'refresh' || how === 'edit' ? isUntouched : keepsOpen }
  // This option freezes all of the focused element. A link that was clicked would keep its text, but not its target.
  const ignoreActiveValue = document.activeElement?.matches('input, textarea, select') === true
  document.title = page.title
  for (const id of ['nav', 'main']) {
    const [now, then] = [document.getElementById(id), page.getElementById(id)]
    if (now === null || then === null) continue
    void Idiomorph.morph(now, then, { ignoreActiveValue, callbacks })
  }
  if (how === 'push') {
    scrollTo(0, 0)
    // Browsers apply `autofocus` only on a full page load.
    document.querySelector<HTMLElement>('main [autofocus]')?.focus()
  }
  if (how === 'push' || how === 'open') revealPanel()
  document.dispatchEvent(new Event('shown'))
}

/** Scrolls to the preview that the address opens. On a narrow screen it may be far below the link that opened it. */
export function revealPanel(): void {
  document.querySelector('main :is(.ask.here, [data-panel])')?.scrollIntoView({ block: 'nearest' })
}

/** An attribute filter that keeps `<details>` elements open when the page is updated. */
function keepsOpen(name: string, node: Element): boolean {
  return !(name === 'open' && node instanceof HTMLDetailsElement)
}

/** An attribute filter that preserves user input when the page is updated. */
function isUntouched(name: string, node: Element): boolean {
  if (name === 'value' && (node instanceof HTMLInputElement || node instanceof HTMLTextAreaElement))
    return node.value === node.defaultValue
  if (name === 'checked' && node instanceof HTMLInputElement) return node.checked === node.defaultChecked
  if (name === 'selected' && node instanceof HTMLOptionElement) return node.selected === node.defaultSelected
  return keepsOpen(name, node)
}
