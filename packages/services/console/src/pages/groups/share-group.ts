// The parts of the group page that are specific to share groups: records (jobs) in flight, delivery attempts and dead
// letters.
import { countText, durationText, html, type Markup, pluralize } from '@millrace/base'
import { BatchError } from '@millrace/client'
import { type GroupDeliveries, groupPath } from '@millrace/diagnostics'
import { type DeadLetterSummary, summarize, uncountedText } from '../dead-letters/summaries.ts'
import { isFailure } from '../failures.ts'
import { nameLink, type PageRequest } from '../page.ts'
import { column, dataTable, rowHeader } from '../tables.ts'
import { type GroupDetails, partitionLabel, requestNode } from './group-reading.ts'
import { recordUrl } from './partitions.ts'

type Delivery = GroupDeliveries['deliveries'][number]

export interface ShareDetails {
  /** The jobs in flight, or null unless every partition leader has reported them. */
  readonly deliveries: readonly Delivery[] | null
  readonly config: ShareConfig | { readonly why: string }
  /** The dead letters written by brokers and workers, or null while they are being counted. */
  readonly deadLetters: readonly DeadLetterSummary[] | null
}

interface ShareConfig {
  readonly maxAttempts: number | null
  readonly lockMs: number | null
  /** The topic to which the brokers write failed jobs, or null if failed jobs are dropped. */
  readonly deadLetterTopic: string | null
}

export async function readShareDetails(group: GroupDetails, request: PageRequest): Promise<ShareDetails> {
  const [deliveries, config] = await Promise.all([readDeliveries(group, request), readConfig(group.name, request)])
  const topic = 'why' in config ? null : config.deadLetterTopic
  return { deliveries, config, deadLetters: await summarize(request, { name: group.name, topic }) }
}

async function readDeliveries(
  { name, partitions }: GroupDetails,
  { cluster, snapshot }: PageRequest,
): Promise<Delivery[] | null> {
  const path = `${groupPath(name)}/deliveries`
  const byLeader = Map.groupBy(
    partitions,
    (entry) => snapshot.topics.get(entry.topic)?.partitions[entry.partition]?.leader,
  )
  const reports = await Promise.all(
    Array.from(byLeader, async ([leader, led]) => {
      if (typeof leader !== 'number') return null
      const report = (await requestNode(cluster.nodes, leader, path)) as GroupDeliveries | null
      // Filter the report. It is fetched with the console's permissions, so it can name topics that the user may not
      // see.
      const visible = new Set(led.map(partitionLabel))
      return report?.deliveries.filter((delivery) => visible.has(partitionLabel(delivery))) ?? null
    }),
  )
  return reports.every((report) => report !== null) ? reports.flat() : null
}

async function readConfig(name: string, request: PageRequest): Promise<ShareDetails['config']> {
  try {
    const [entries = []] = await request.visitor.client.admin.configs.describe([{ type: 'group', name }])
    const values = new Map(entries.map((entry) => [entry.name, entry.value]))
    return {
      maxAttempts: Number(values.get('share.delivery.count.limit')) || null,
      lockMs: Number(values.get('share.record.lock.duration.ms')) || null,
      deadLetterTopic: values.get('errors.deadletterqueue.topic.name') || null,
    }
  } catch (problem) {
    const error = problem instanceof BatchError ? problem.cause : problem
    if (!isFailure(error)) throw error
    return { why: error.message }
  }
}

export function shareSections({ deliveries, config, deadLetters }: ShareDetails): Markup {
  return html`<section>
      ${
        deliveries === null || deliveries.length === 0
          ? html`<h2>Jobs</h2>
              <p>
                ${deliveries === null ? 'The jobs in flight are unknown: not all partition leaders report them. Apache Kafka does not.' : 'No job is in flight.'}
              </p>`
          : attemptsTable(deliveries)
      }
      ${!('why' in config) && limitsNote(config)}
    </section>
    <section class="gap">
      <h2>Dead letters</h2>
      ${deadLetters === null ? html`<p>Counting dead letters.</p>` : deadLetterCounts(deadLetters)}
      <p class="foot">${destinationText(config)} ${uncountedText(deadLetters ?? [])}</p>
    </section>`
}

function attemptsTable(deliveries: readonly Delivery[]): Markup {
  const count = (some: readonly Delivery[], state: Delivery['state']): string =>
    countText(some.reduce((sum, delivery) => sum + (delivery.state === state ? delivery.records : 0), 0))
  const attempts = [...Map.groupBy(deliveries, ({ deliveryCount }) => deliveryCount)].toSorted(([a], [b]) => a - b)
  const link = (example: Delivery): Markup => html`<a href="${recordUrl(example, example.firstOffset)}">View record</a>`
  return dataTable({ caption: 'Jobs', note: `${count(deliveries, 'acquired')} in flight` }, attempts, [
    rowHeader('Attempt', ([attempt]) => attempt),
    column('In flight', ([, some]) => count(some, 'acquired'), 'r'),
    column('Awaiting retry', ([, some]) => count(some, 'available'), 'r'),
    column('Becoming dead letters', ([, some]) => count(some, 'archiving'), 'r'),
    column('Example', ([, some]) => link(some[0] as Delivery), 'r wide'),
  ])
}

function limitsNote({ maxAttempts, lockMs }: ShareConfig): Markup {
  return html`<p class="foot">
    ${maxAttempts !== null && `A job is delivered at most ${pluralize(maxAttempts, 'time')}.`}
    ${lockMs !== null && `A lock expires after ${durationText(lockMs)} unless it is renewed.`}
  </p>`
}

function deadLetterCounts(summaries: readonly DeadLetterSummary[]): Markup {
  const found = summaries.filter(({ total, problem }) => total > 0 && problem === null)
  if (found.length === 0) return html`<p>None found among the newest records of the known dead letter topics.</p>`
  return html`${found.map(
    ({ topic, total, waiting, isPartial }) =>
      html`<p>
        ${nameLink('dead-letters', topic)} has ${isPartial && 'at least '}${pluralize(total, 'dead letter')} of this
        group. ${waiting === 0 ? 'None' : countText(waiting)} can be sent back.
      </p>`,
  )}`
}

function destinationText(config: ShareDetails['config']): Markup {
  if ('why' in config) return html`The group’s settings cannot be read: ${config.why}`
  if (config.deadLetterTopic !== null)
    return html`The brokers write jobs that are rejected or run out of attempts to
    ${nameLink('dead-letters', config.deadLetterTopic)}.`
  return html`The brokers drop failed jobs for which no worker writes a dead letter. To keep them, set
    <code>errors.deadletterqueue.topic.name</code> for this group.`
}
