// The console's browser script. The pages also work without this script, but then do not refresh automatically.
import { copiedAt, copy } from './copy.ts'
import { addKeys } from './shortcuts.ts'
import { refresh, refreshAgain } from './refresh.ts'
import { revealPanel, visit } from './visit.ts'

const TYPING_MS = 250
let typing = 0
let nearEnd: IntersectionObserver | null = null

addEventListener('click', (event) => {
  const { target, button, ctrlKey, metaKey, shiftKey } = event
  if (!(target instanceof Element) || button !== 0 || ctrlKey || metaKey || shiftKey) return
  const copied = copiedAt(target)
  if (copied !== null) copy(copied)
  const link = target.closest('a')
  const isOwn = link !== null && link.origin === location.origin && link.target === '' && !link.hasAttribute('download')
  if (!isOwn || link.getAttribute('href')?.startsWith('#') === true) return
  event.preventDefault()
  const isBeside = link.matches('[data-open], [data-close]')
  void visit(link.href, link.href === location.href ? 'replace' : isBeside ? 'open' : 'push')
})

addEventListener('submit', (event) => {
  const { target: form, submitter } = event
  if (!(form instanceof HTMLFormElement) || form.method !== 'get') return
  event.preventDefault()
  void visit(addressOf(form, submitter), 'push')
})

/**
 * Submits a form automatically after input, so that filters apply as the user types. Only forms and fields that are
 * marked as live are affected.
 */
addEventListener('input', ({ target }) => {
  if (!(target instanceof HTMLInputElement || target instanceof HTMLSelectElement)) return
  const { form } = target
  if (form === null || !(form.matches('[data-live-form]') || target.matches('[data-live-field]'))) return
  clearTimeout(typing)
  typing = setTimeout(() => void visit(addressOf(form, null), 'edit'), TYPING_MS)
})

addEventListener('popstate', () => void visit(location.href, 'keep'))
document.addEventListener('shown', watchEnd)
document.addEventListener('shown', () => refreshAgain())
// What a hidden tab shows may be hours old.
document.addEventListener('visibilitychange', () => void refresh())
addKeys()
revealPanel()
watchEnd()
refreshAgain()

function addressOf(form: HTMLFormElement, submitter: HTMLElement | null): string {
  const data = new FormData(form, submitter)
  const given = [...data].flatMap(([name, value]) => (typeof value === 'string' && value !== '' ? [[name, value]] : []))
  const url = new URL(form.action, location.href)
  url.search = new URLSearchParams(given).toString()
  return url.href
}

/** Loads more rows when the end of the list is near. */
function watchEnd(): void {
  // A refresh reuses the link element, so the previous observer may still be watching it.
  nearEnd?.disconnect()
  const more = document.querySelector<HTMLAnchorElement>('main a[data-more]')
  if (more === null) return
  nearEnd = new IntersectionObserver(
    (entries, observer) => {
      if (observer !== nearEnd || !entries.some(({ isIntersecting }) => isIntersecting)) return
      observer.disconnect()
      void visit(more.href, 'replace')
    },
    { rootMargin: '600px' },
  )
  nearEnd.observe(more)
}
