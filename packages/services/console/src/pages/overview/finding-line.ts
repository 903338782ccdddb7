import { pluralize, html, type Markup, momentText } from '@millrace/base'
import type { Finding, Subject } from '@millrace/diagnostics'
import { buildUrl, messagesPath } from '../page.ts'

const DAY_MS = 86_400_000

/** Renders a finding's text. The name of its subject, such as a topic or broker, becomes a link. */
export function linkSubject(text: string, subject: Subject | null): Markup {
  const name = subject === null ? '' : subject.type === 'broker' ? `broker ${subject.name}` : subject.name
  const at = name === '' ? -1 : wholeWord(text, name)
  if (subject === null || at === -1) return html`${text}`
  const end = at + name.length
  return html`${text.slice(0, at)}<a href="${pageUrl(subject)}">${text.slice(at, end)}</a>${text.slice(end)}`
}

/** Renders a finding's fix, with its command formatted separately. */
export function fixText(fix: string): Markup {
  const [, words = fix, command = ''] = /^(.*?: )(millrace .*)$/s.exec(fix) ?? []
  return html`${words}${command !== '' && html`<code>${command}</code>`}`
}

/** Returns a link to the page on which a finding can be inspected or fixed. */
export function remedyLink({ kind, subject }: Finding): { readonly text: string; readonly address: string } | null {
  if (kind === 'topic-missing' && subject?.type !== 'group')
    return { text: 'Undelete…', address: buildUrl(['restore-points'], { undelete: subject?.name }) }
  if (subject === null) return kind === 'expires' ? { text: 'View certificates', address: '/access' } : null
  if (subject.offset !== undefined && subject.type === 'topic')
    return { text: 'View record', address: pageUrl(subject) }
  if (kind === 'disk-fills' && subject.type === 'broker') return { text: 'View disk', address: pageUrl(subject) }
  if (kind === 'task-failed') return { text: 'View error', address: pageUrl(subject) }
  return { text: `View ${subject.type}`, address: pageUrl(subject) }
}

/** Describes a finding's urgency: `now`, `at risk`, or the time remaining. */
export function whenText({ severity, dueMs }: Finding, nowMs: number): string {
  if (dueMs === null || dueMs <= nowMs) return severity === 'problem' ? 'now' : 'at risk'
  return dueMs - nowMs < 2 * DAY_MS ? momentText(dueMs, nowMs) : pluralize(Math.floor((dueMs - nowMs) / DAY_MS), 'day')
}

function pageUrl({ type, name, partition, offset }: Subject): string {
  const record = partition === undefined || offset === undefined ? null : `${partition}:${offset}`
  if (type === 'topic') return buildUrl(messagesPath(name), { open: record })
  if (type === 'group') return buildUrl(['groups', name])
  if (type === 'connector') return buildUrl(['pipeline', name])
  return type === 'broker' ? buildUrl(['brokers', name]) : buildUrl(['access'], { user: name })
}

/** Finds a name as a whole word, so that `orders` does not match within `orders-old`. */
function wholeWord(text: string, name: string): number {
  const isPart = (character: string | undefined): boolean => character !== undefined && /[\w-]/.test(character)
  const lower = text.toLowerCase()
  for (let at = lower.indexOf(name.toLowerCase()); at !== -1; at = lower.indexOf(name.toLowerCase(), at + 1))
    if (!isPart(text[at - 1]) && !isPart(text[at + name.length])) return at
  return -1
}
