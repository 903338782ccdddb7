import { pluralize, countText, html, isoTime, type Markup, type MarkupPart } from '@millrace/base'
import type { DeadLetter, DeadLetterPosition } from '@millrace/client'
import { buildUrl, messagesPath, type PageRequest } from '../page.ts'
import { factList } from '../tables.ts'
import { beginning } from '../topic/messages/json-text.ts'
import { headersPart } from '../topic/messages/record-pane.ts'
import { positionText } from './positions.ts'
import { MAX_NAME } from './send-back-pane.ts'
import { errorText, STATES, writerText } from './tables.ts'

const MAX_ERROR = 2_000
const MAX_STACK = 8_000

/** Reads the dead letter at a position, or returns null if there is none. */
export async function readLetter(
  { visitor, signal }: PageRequest,
  topic: string,
  at: DeadLetterPosition,
): Promise<DeadLetter | null> {
  for await (const letter of visitor.client.deadLetters.read(topic, { at, signal })) return letter
  return null
}

/** Renders a dead letter's origin, the reason why it failed, and its original headers. */
export function letterPart(letter: DeadLetter | null, request: PageRequest): Markup {
  if (letter === null) return html`<p>There is no dead letter at this offset. It may have been deleted.</p>`
  const { topic, timestamp, attempts, state, timesSentBack, stack } = letter
  const facts = factList([
    ['Origin', renderOrigin(letter, request)],
    ['Failed in', [writerText(letter), attempts !== null && `, after ${pluralize(attempts, 'attempt')}`]],
    ['Timestamp', isoTime(timestamp) ?? 'unknown'],
    [
      'State',
      [STATES[state], timesSentBack > 0 && `; failed again after being sent back ${pluralize(timesSentBack, 'time')}`],
    ],
    ['Error', errorText(letter, MAX_ERROR)],
  ])
  return html`${facts}
    ${stack !== null && html`<pre class="box below" tabindex="0" role="region" aria-label="Stack trace">${beginning(stack, MAX_STACK)}</pre>`}
    ${headersPart(letter)}
    <p class="below">
      <a href="${buildUrl(messagesPath(topic), { open: positionText(letter) })}">Show the full record</a>
    </p>`
}

/**
 * Renders a dead letter's origin topic. The name comes from untrusted record headers, so it is linked only if the user
 * can see a topic with that name.
 */
function renderOrigin(
  { origin, originPartition: partition, originOffset: offset }: DeadLetter,
  { snapshot }: PageRequest,
): MarkupPart {
  if (origin === null) return 'unknown'
  const isPlaced = partition !== null && offset !== null
  const to = (): string =>
    buildUrl(messagesPath(origin), { open: isPlaced ? positionText({ partition, offset }) : null })
  return [
    snapshot.topics.has(origin) ? html`<a href="${to()}">${origin}</a>` : beginning(origin, MAX_NAME),
    isPlaced && `, partition ${partition}, offset ${countText(offset)}`,
  ]
}
