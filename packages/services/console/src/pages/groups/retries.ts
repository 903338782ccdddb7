// The section of the group page that shows delayed retries, and the form that releases them.
import { html, type Markup, momentText, pluralize } from '@millrace/base'
import { retryTopic } from '@millrace/client'
import type { WaitingRetries } from '@millrace/client/internal'
import { lastErrorText, releaseCommand } from '@millrace/diagnostics'
import { releaseAll, scheduledTargets, ScheduleReader } from '@millrace/scheduler'
import { changePanel } from '../change-panel.ts'
import { buildUrl, type Change, PageError, type PageRequest } from '../page.ts'
import { READ_LIMITS, scanSchedule } from '../topic/scheduled/schedule-scan.ts'
import type { GroupDetails } from './group-reading.ts'

/** The time limit for releasing records in one form submission, so that the HTTP request does not time out. */
const RELEASE_MS = 20_000

/**
 * Reads a group's waiting retries with the user's permissions. If that is slow or denied, the snapshot's count is used.
 */
export async function readGroupRetries(
  { name, partitions }: GroupDetails,
  request: PageRequest,
): Promise<GroupDetails['retries']> {
  const { snapshot } = request
  const topic = retryTopic(name)
  if (!snapshot.topics.has(topic) && !partitions.some((partition) => partition.topic === topic)) return undefined
  const scan = await scanSchedule(request, { name: topic, id: snapshot.topics.get(topic)?.id }).catch(() => null)
  const schedule = scan?.shown.result
  if (schedule === 'no-schedule') return undefined
  return schedule?.retries ?? snapshot.groups.get(name)?.retries ?? 'unknown'
}

export function retriesSection({ name, retries }: GroupDetails, request: PageRequest): Markup | null {
  if (retries === undefined || (retries !== 'unknown' && retries.waiting === 0)) return null
  const { nowMs, query } = request
  const records = buildUrl(['topics', retryTopic(name), 'scheduled'])
  if (retries === 'unknown')
    return html`<p class="note gap">Its delayed retries are unknown. <a href="${records}">Why?</a></p>`
  return html`<section class="gap">
    <h2>Delayed retries <small>not counted as lag</small></h2>
    <p>
      ${pluralize(retries.waiting, 'record is', 'records are')} waiting, and the next is due at
      ${momentText(retries.nextDueMs ?? nowMs, nowMs)} UTC. ${lastErrorText(retries, nowMs)}
    </p>
    <p class="bar below">
      <a class="b" href="${records}">View records</a>
      <a class="b" href="${buildUrl(['groups', name], { change: 'retry' })}">Retry all now…</a>
    </p>
    ${query['change'] === 'retry' && html`<div class="gap">${releasePanel(name, retries, request)}</div>`}
  </section>`
}

function releasePanel(name: string, { topic }: WaitingRetries, { visitor }: PageRequest): Markup {
  const panel = {
    title: `Retry the failed records of ${name}`,
    effect: 'All waiting records are delivered now. Each uses up one attempt, so fix the cause of the failures first.',
    command: releaseCommand(topic),
    action: { address: buildUrl(['groups', name, 'retry']), text: 'Retry all', fields: {} },
    cancel: buildUrl(['groups', name]),
  }
  return changePanel(panel, visitor)
}

/** Makes all waiting retries of a group due. */
export const releaseRetries: Change = {
  path: '/groups/:group/retry',
  make: async ({ params: { group = '' }, visitor: { client } }) => {
    const topic = retryTopic(group)
    const fix = `To release all: ${releaseCommand(topic)}`
    if (!scheduledTargets(await client.admin.listTopics()).includes(topic))
      throw new PageError(404, `Group ${group} has no delayed retries, or you may not see them.`)
    using reader = await ScheduleReader.open(client, topic, READ_LIMITS)
    if (!reader.log.isLoaded) throw new PageError(409, `Group ${group} has too many retries for the console.`, fix)
    const deadline = performance.now() + RELEASE_MS
    let released = 0
    for await (released of releaseAll(client, reader)) if (performance.now() > deadline) break
    const message = `${pluralize(released, 'record was', 'records were')} released.`
    return { message: performance.now() > deadline ? `${message} ${fix}` : message, to: buildUrl(['groups', group]) }
  },
}
