import { CHANGES_TOPIC, pluralize, ErrorCode, localText, MillraceError, nearestName } from '@millrace/base'
import { KafkaError, type StartPosition } from '@millrace/client'
import { type Change, type ChangeRecord, readChangeRecords, shownSettings } from '@millrace/operations'
import { type ClusterOptions, withClient } from '../../connect.ts'
import { UsageError } from '../../failure.ts'
import { note, printError, printJson, displayName } from '../../output.ts'
import { printTable } from '../../tables.ts'
import { parsePastTime } from '../../times.ts'
import { requireTopic } from '../../boundary-offsets.ts'

interface ChangesOptions extends ClusterOptions {
  readonly since?: string
  readonly topic?: string
  readonly user?: string
}

/** Prints the audit log, oldest change first. */
export async function listChanges(options: ChangesOptions): Promise<void> {
  const from = parseSince(options.since)
  await withClient(options, async (client) => {
    const consumer = client.consumer({ assign: [{ topic: CHANGES_TOPIC, from }], until: 'end' })
    const { records, unreadable } = await readChangeRecords(consumer)
    const found = records.filter((record) => isWanted(record, options))
    if (unreadable > 0) note(`${pluralize(unreadable, 'record')} of ${CHANGES_TOPIC} could not be read.`)
    // If no change mentions the topic, the name may be a typo, so check that the topic exists. Skip the check with
    // --since, because the topic may have been deleted before the period that we read.
    const { topic, since } = options
    if (topic !== undefined && since === undefined && !records.some((record) => isWanted(record, { topic })))
      await requireTopic(client, topic)
    if (options.json === true) for (const change of found) printJson(change)
    else if (found.length === 0) printError('No matching changes were found.\n')
    else printTable(['TIME', 'USER', 'PROGRAM', 'CHANGE', 'DETAILS'], found.flatMap(toRows))
    if (options.user !== undefined) suggestUser(options.user.replace(/^User:/, ''), records)
  }).catch((error: unknown) => {
    throw error instanceof KafkaError && error.code === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ? noTopic(error) : error
  })
}

/**
 * Suggests a similar user name. An unknown name is not an error, because the cluster cannot list users who log in with
 * certificates or tokens.
 */
function suggestUser(name: string, records: readonly ChangeRecord[]): void {
  const users = new Set(records.flatMap(({ user }) => user ?? []))
  const nearest = users.has(name) ? null : nearestName(name, users)
  if (nearest !== null) note(`Did you mean --user ${displayName(nearest)}?`)
}

function noTopic(cause: KafkaError): MillraceError {
  return new MillraceError(
    'REQUEST_REFUSED',
    `This cluster has no topic ${CHANGES_TOPIC}, which holds the audit log.`,
    {
      cause,
      fix: 'Millrace creates it on the first change, unless changes.topic.enable=false. Apache Kafka has no such topic.',
    },
  )
}

function parseSince(since: string | undefined): StartPosition {
  if (since === undefined) return 'earliest'
  const timestamp = parsePastTime(since)
  if (Number.isSafeInteger(timestamp)) return { timestamp: Math.max(0, timestamp) }
  throw new UsageError(
    `--since: "${since}" is neither a duration nor a time`,
    'Use a duration such as 1d or 30m, or a time such as 2026-01-31T12:00:00Z.',
  )
}

function isWanted({ user, changes }: ChangeRecord, options: ChangesOptions): boolean {
  if (options.user !== undefined && options.user.replace(/^User:/, '') !== user) return false
  return options.topic === undefined || changes.some((change) => isAbout(change, options.topic as string))
}

/** Whether a change affects the topic, including changes to a group's offsets for it. */
function isAbout({ type, name, partitions = [] }: Change, topic: string): boolean {
  return (type === 'topic' && name === topic) || partitions.some((partition) => partition.topic === topic)
}

function toRows({ time, user, host, clientId, changes }: ChangeRecord): readonly string[][] {
  return changes.map((change) => [
    localText(Math.floor(Date.parse(time) / 1000) * 1000),
    user ?? '-',
    clientId === null || clientId === '' ? host : `${clientId} at ${host}`,
    `${change.action} ${change.type} ${change.name}`,
    formatDetails(change),
  ])
}

function formatDetails(change: Change): string {
  const { partitions = [] } = change
  const values = shownSettings(change).map(({ name, from, to, isHidden }) =>
    isHidden === true ? `${name} (hidden)` : `${name}: ${difference(from, to)}`,
  )
  const partitionChanges = partitions.map(({ topic, partition, from, to, reason }) => {
    const label = topic === undefined ? `partition ${partition}` : `${topic}-${partition}`
    const why = reason === undefined ? '' : ` (${reason})`
    return from === undefined && to === undefined ? label : `${label}: ${difference(from, to)}${why}`
  })
  return [...values, ...partitionChanges].join(', ')
}

type Value = string | number | readonly number[] | null | undefined

function difference(from: Value, to: Value): string {
  const text = (value: Value): string => (value === null || value === undefined ? '-' : String(value))
  return from === null || from === undefined ? text(to) : `${text(from)} → ${text(to)}`
}
