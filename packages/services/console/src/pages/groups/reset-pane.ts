import { countText, formatTimeInput, html, type Markup, type MarkupPart, namedCommand, pluralize } from '@millrace/base'
import { selectOptions } from '../forms.ts'
import { buildUrl, type PageRequest } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { type GroupDetails, partitionLabel } from './group-reading.ts'
import { blockingMembers } from './members.ts'
import { formatCommand, MAX_PARTITIONS, type OffsetReset } from './reset.ts'
import { encodePlan, type Move } from './reset-plan.ts'

const HOUR_MS = 3_600_000
const MAX_CHOICES = 200

/** The form to reset offsets, with a preview for each partition. */
export function resetPane(group: GroupDetails, rewind: OffsetReset, request: PageRequest): Markup {
  const { given, of, keepsUnread } = rewind
  return html`<aside class="pane" ${given !== '' && html`data-panel`} aria-labelledby="rewind-title">
    <h2 id="rewind-title">Reset offsets</h2>
    <form action="${buildUrl(['groups', group.name])}" data-live-form>
      <p class="bar">
        <label for="rewind">to</label>
        <input
          id="rewind"
          name="rewind"
          size="18"
          value="${given}"
          placeholder="${exampleTime(request)}"
          list="rewind-places"
          autocomplete="off"
        />
        <datalist id="rewind-places">
          <option value="start"></option>
          <option value="end"></option>
        </datalist>
        <label for="of">of</label>
        <select id="of" name="of">
          ${renderChoices(group, of)}
        </select>
      </p>
      <p class="foot">
        <input type="hidden" name="unread" value="skip" />
        <label
          ><input type="checkbox" name="unread" value="keep" ${keepsUnread && html`checked`} />Do not skip unread
          records</label
        >
      </p>
      <noscript><button>Show</button></noscript>
    </form>
    ${renderResult(group, rewind, request)}
  </aside>`
}

function exampleTime({ nowMs }: PageRequest): string {
  return formatTimeInput(nowMs - HOUR_MS).slice(0, 16)
}

/** The preview of the reset, or why there is none. */
function renderResult(group: GroupDetails, rewind: OffsetReset, request: PageRequest): MarkupPart {
  const { given, target, plan, isTooLarge } = rewind
  if (given === '')
    return html`<p class="foot">
      A time in UTC, an offset, <b>start</b> or <b>end</b>. A preview is shown before anything changes.
    </p>`
  if (target === null)
    return html`<p class="note err" role="alert">
      “${given}” is not a valid position. Enter a time such as ${exampleTime(request)}, an offset, start or end.
    </p>`
  if (isTooLarge)
    return html`<p class="note">
      The selection has more than ${countText(MAX_PARTITIONS)} partitions. Choose a topic, or use the command:
      <code>${formatCommand(group, rewind)}</code>
    </p>`
  const { mayChange } = request.visitor
  return [
    planTable(plan, group),
    describeEffect(rewind),
    renderRemarks(group, rewind, request),
    submitPart(group, rewind, mayChange),
  ]
}

function renderChoices({ partitions }: GroupDetails, of: string): readonly Markup[] {
  const topics = [...new Set(partitions.map(({ topic }) => topic))]
  const topicPartitions = partitions.length > MAX_CHOICES ? [] : partitions
  const isOne = topics.length === 1
  const choices: [string, string][] = [
    ['', 'all partitions'],
    ...(isOne ? [] : topics.slice(0, MAX_CHOICES).map((topic): [string, string] => [topic, topic])),
    ...topicPartitions.map((topicPartition): [string, string] => [
      partitionLabel(topicPartition),
      `${isOne ? '' : `${topicPartition.topic}, `}partition ${topicPartition.partition}`,
    ]),
  ]
  if (!choices.some(([value]) => value === of)) choices.push([of, of])
  return selectOptions(choices, of)
}

function planTable(plan: readonly Move[], { partitions }: GroupDetails): Markup {
  const hasSeveralTopics = new Set(partitions.map(({ topic }) => topic)).size > 1
  const title = hasSeveralTopics ? 'Partition' : html`<abbr title="Partition">P</abbr>`
  return dataTable({ rowStyle: ({ stays, skipped }) => stays && skipped > 0 && 'on' }, plan, [
    rowHeader(title, ({ topic, partition }) => (hasSeveralTopics ? `${topic} ${partition}` : partition)),
    column('From', ({ from }) => countText(from), 'r'),
    column('To', ({ to }) => countText(to), 'r'),
    column('Records', renderRecords, 'r'),
  ])
}

function renderRecords({ again, skipped, stays }: Move): MarkupPart {
  if (stays) return html`<span class="${skipped > 0 ? 'warn' : 'soft'}">unchanged</span>`
  return skipped > 0 ? html`<span class="warn">${countText(skipped)} skipped</span>` : `${countText(again)} replayed`
}

/** Summarizes the effect of a reset in words. */
function describeEffect({ plan, left }: OffsetReset): Markup {
  const moved = plan.filter(({ stays }) => !stays)
  const again = moved.reduce((sum, move) => sum + move.again, 0)
  const skipped = moved.reduce((sum, move) => sum + move.skipped, 0)
  const kept = plan.filter((move) => move.stays && move.skipped > 0)
  const [first] = kept
  const unread = kept.reduce((sum, move) => sum + move.skipped, 0)
  return html`<p class="foot">
    ${again > 0 && html`<b>${pluralize(again, 'record')} ${again === 1 ? 'is' : 'are'} replayed.</b>`}
    ${skipped > 0 && html` <b class="warn">${pluralize(skipped, 'record')} ${skipped === 1 ? 'is' : 'are'} skipped.</b>`}
    ${moved.length === 0 && html`<b>Nothing changes.</b>`}
    ${first !== undefined && ` ${kept.length === 1 ? `Partition ${first.partition} stays` : `${countText(kept.length)} partitions stay`}: ${pluralize(unread, 'unread record')} would be skipped.`}
    ${left > 0 && ` ${pluralize(left, 'partition')} without a leader or a committed offset ${left === 1 ? 'is' : 'are'} left out.`}
  </p>`
}

/** Notes for share groups, streams applications and connectors. */
function renderRemarks(
  { name, members, isShare }: GroupDetails,
  { plan }: OffsetReset,
  { snapshot, programs }: PageRequest,
): Markup {
  if (isShare)
    return html`<p class="note warn">
      A share group gets all records from the new offset on again, also those that it has finished. Their delivery
      counts start again.
    </p>`
  const isRead = plan.some(({ stays, again }) => !stays && again > 0)
  const hasState = [...snapshot.topics.keys()].some(
    (topic) => topic.startsWith(`${name}-`) && topic.endsWith('-changelog'),
  )
  const connector = programs.connect.clusters
    .flatMap(({ connectors }) => connectors)
    .find(({ group }) => group === name)
  return html`${isRead && hasState && html`<p class="note warn">${name} is a stateful streams application, so replayed records would be counted twice. It may refuse to start.</p>`}
  ${connector !== undefined && members.length > 0 && html`<p class="foot">This group belongs to a connector. To stop its tasks: <code>${namedCommand('connector stop', connector.name)}</code></p>`}`
}

/** Renders the submit button, or the reason why the reset is not possible. */
function submitPart(group: GroupDetails, rewind: OffsetReset, mayChange: boolean): Markup {
  const moved = rewind.plan.filter(({ stays }) => !stays)
  if (moved.length === 0) return html``
  const what = actionLabel(moved)
  const blocker = mayChange ? blockingMembers(group) : html`This console is read-only. Use the command.`
  const copy = html`<button type="button" data-copy="${formatCommand(group, rewind)}">Copy as command</button>`
  if (blocker !== null)
    return html`<p class="note" id="why">${blocker}</p>
      <p class="bar foot"><button disabled aria-describedby="why">${what}</button>${copy}</p>`
  return html`<form method="post" action="${buildUrl(['groups', group.name, 'offsets'])}" class="bar foot">
    <input type="hidden" name="plan" value="${encodePlan(rewind.plan)}" />
    <input type="hidden" name="topics" value="${rewind.topicIds.join()}" />
    <button class="go">${what}</button>${copy}
  </form>`
}

/** Returns the button label, such as `Reset 11 partitions` or `Skip 1 record`. */
function actionLabel(moved: readonly Move[]): string {
  const skipped = moved.reduce((sum, move) => sum + move.skipped, 0)
  return moved.every((move) => move.skipped > 0)
    ? `Skip ${pluralize(skipped, 'record')}`
    : `Reset ${pluralize(moved.length, 'partition')}`
}
