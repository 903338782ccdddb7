import { Idiomorph } from 'idiomorph'

/** The request timeout. Without it, a connection that fails silently would stop all further refreshes. */
const TIMEOUT_MS = 60_000

/** Aborts requests that have been superseded. */
let asking = new AbortController()
/** The signal of the user's pending navigation, or null once that page is shown. */
let awaited: AbortSignal | null = null

/**
 * Navigates without a full page load. Unchanged elements keep their focus, scroll position and input.
 *
 * `how` selects the effect on the browser history. Both `push` and `open` add an entry, but `open` keeps the scroll
 * position. A `refresh` is skipped while a navigation by the user is in progress.
 */
export async function visit(address: string, how: 'push' | 'open' | 'replace' | 'keep' | 'refresh'): Promise<boolean> {
  if (how === 'refresh' && awaited !== null) return false
  asking.abort()
  asking = new AbortController()
  const { signal } = asking
  awaited = how === 'refresh' ? null : signal
  try {
    const limit = AbortSignal.any([signal, AbortSignal.timeout(TIMEOUT_MS)])
    const answer = await fetch(address, { headers: { accept: 'text/html' }, signal: limit })
    const page = new DOMParser().parseFromString(await answer.text(), 'text/html')
    if (signal.aborted) return false
    // A page without the menu, such as the login page, needs a full page load.
    if (page.querySelector('#nav') === null) {
      // Stay on this page if a refresh gets an error page, as from a proxy while the console restarts.
      if (how === 'refresh' && !answer.ok) throw new Error(`status ${answer.status}`)
      location.assign(answer.url)
      return true
    }
    if (how !== 'keep' && how !== 'refresh')
      history[how === 'replace' ? 'replaceState' : 'pushState'](null, '', answer.url)
    show(page, how)
    return true
  } catch (error) {
    if (signal.aborted) return false
    if (how === 'push' || how === 'open') location.assign(address)
    else markOld(error)
    return false
  } finally {
    if (awaited === signal) awaited = null
  }
}

function show(page: Document, how: Parameters<typeof visit>[1]): void {
  const callbacks = { beforeAttributeUpdated: how === 'refresh' ? isUntouched : keepsOpen }
  document.title = page.title
  for (const id of ['nav', 'main']) {
    const [now, then] = [document.getElementById(id), page.getElementById(id)]
    if (now === null || then === null) continue
    void Idiomorph.morph(now, then, { ignoreActiveValue: true, callbacks })
  }
  if (how === 'push') {
    scrollTo(0, 0)
    // Browsers apply `autofocus` only on a full page load.
    document.querySelector<HTMLElement>('main [autofocus]')?.focus()
  }
  document.dispatchEvent(new Event('shown'))
}

/** An attribute filter that keeps `<details>` elements open when the page is updated. */
function keepsOpen(name: string, node: Element): boolean {
  return !(name === 'open' && node instanceof HTMLDetailsElement)
}

/** An attribute filter that preserves user input during an automatic refresh. */
function isUntouched(name: string, node: Element): boolean {
  if (name === 'value' && (node instanceof HTMLInputElement || node instanceof HTMLTextAreaElement))
    return node.value === node.defaultValue
  if (name === 'checked' && node instanceof HTMLInputElement) return node.checked === node.defaultChecked
  if (name === 'selected' && node instanceof HTMLOptionElement) return node.selected === node.defaultSelected
  return keepsOpen(name, node)
}

/**
 * Marks the page as stale after a failed refresh. The old data stays visible, and the label that shows its age turns
 * amber.
 */
function markOld(error: unknown): void {
  const age = document.querySelector('.top > :last-child')
  age?.classList.add('warn')
  age?.setAttribute('title', `The console does not respond: ${String(error)}`)
}
