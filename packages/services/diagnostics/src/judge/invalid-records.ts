import {
  commandText,
  type InvalidRecordsReport,
  type InvalidRecordWriter,
  namedCommand,
  pluralize,
  roundedDurationText,
  sum,
} from '@millrace/base'
import type { Finding } from '../finding.ts'
import { clientText } from '../text.ts'

/** Reads a response of `/invalid-records`. Returns null for anything else, such as an error. */
export function parseInvalidRecords(text: string): InvalidRecordsReport | null {
  try {
    const report = JSON.parse(text) as InvalidRecordsReport
    return Array.isArray(report.writers) && Array.isArray(report.unchecked) ? report : null
  } catch {
    return null
  }
}

/** The invalid records of one client in one topic. */
export interface InvalidWrites {
  /** The entry of the partition that has the client's latest invalid record. */
  readonly last: InvalidRecordWriter
  /** The number of records in all partitions. */
  readonly records: number
}

/** Adds up the brokers' reports for each topic and client. The most recent come first. */
export function invalidWrites(reports: readonly InvalidRecordsReport[]): readonly InvalidWrites[] {
  const entries = reports.flatMap(({ writers }) => writers).toSorted((a, b) => b.lastAtMs - a.lastAtMs)
  const byClient = Map.groupBy(entries, ({ topic, principal, clientId, address, outcome }) =>
    JSON.stringify([topic, principal, clientId, address, outcome]),
  )
  return Array.from(byClient.values(), (own) => ({
    last: own[0] as InvalidRecordWriter,
    records: own.reduce((total, { records }) => total + records, 0),
  }))
}

/** Names the writer of invalid records, and says where the last one is and what is wrong with it. */
export function diagnoseInvalidWrites({ last, records }: InvalidWrites, nowMs: number): Finding {
  const { topic, partition, outcome, reason, firstOffset, lastOffset, lastAtMs } = last
  const verb = outcome === 'refused' ? 'refused' : 'stored'
  const age = `${roundedDurationText(Math.max(0, nowMs - lastAtMs))} ago`
  const earlier = firstOffset === lastOffset ? '' : ` The first in that partition is at offset ${firstOffset}.`
  return {
    kind: 'invalid-records',
    severity: 'warning',
    message: `Topic ${topic} has ${verb} ${pluralize(records, 'invalid record')} from ${writerText(last)}. ${records === 1 ? 'It' : 'The last one'} was ${placeText(last)}, ${age}: ${reason}.${earlier}`,
    brief: `has ${verb} invalid records`,
    fix:
      lastOffset === null
        ? 'Make that producer write with a schema that is registered for the topic.'
        : `Correct that producer. To see the record: ${namedCommand('consume', topic, `--partition ${partition} --from offset:${lastOffset} --count 1`)}`,
    subject: { type: 'topic', name: topic, ...(lastOffset !== null && { partition, offset: lastOffset }) },
    sinceMs: last.firstAtMs,
    dueMs: null,
  }
}

function writerText({ principal, clientId, address }: InvalidRecordWriter): string {
  return `${principal} (${clientText({ user: 'ANONYMOUS', clientId })} at ${address})`
}

function placeText({ partition, lastOffset }: InvalidRecordWriter): string {
  if (partition < 0) return 'scheduled for later delivery'
  return lastOffset === null
    ? `sent to partition ${partition}`
    : `written at offset ${lastOffset} of partition ${partition}`
}

/** Reports each topic that has stored records unchecked, because its list of writers may then be incomplete. */
export function diagnoseUnchecked(
  reports: readonly InvalidRecordsReport[],
  nowMs: number,
  maxAgeMs = Infinity,
): readonly Finding[] {
  const entries = reports.flatMap(({ unchecked }) => unchecked).filter(({ lastAtMs }) => nowMs - lastAtMs < maxAgeMs)
  return Array.from(Map.groupBy(entries, ({ topic }) => topic).values(), (own): Finding => {
    const { topic, reason, lastAtMs } = own.reduce((a, b) => (b.lastAtMs > a.lastAtMs ? b : a))
    const count = pluralize(sum(own.map(({ records }) => records)), 'record')
    return {
      kind: 'invalid-records',
      severity: 'warning',
      message: `Topic ${topic} has stored ${count} unchecked, so a writer of invalid records may be missing. Validation last failed ${roundedDurationText(Math.max(0, nowMs - lastAtMs))} ago: ${reason}.`,
      brief: 'has stored records unchecked',
      fix: `Search the stored records: millrace query ${commandText(`select partition, offset, error from "${topic}" where error is not null`)}`,
      subject: { type: 'topic', name: topic },
      sinceMs: null,
      dueMs: null,
    }
  })
}

/** Reports a broker that cannot validate records at the moment. */
export function diagnoseValidator({ broker, unavailable }: InvalidRecordsReport): readonly Finding[] {
  if (unavailable === null) return []
  return [
    {
      kind: 'validation-unavailable',
      severity: 'problem',
      message: `Broker ${broker} cannot validate records: ${unavailable}. Producers get NOT_ENOUGH_REPLICAS and retry, and topics in report mode store records unchecked.`,
      brief: 'cannot validate records',
      fix: 'Check that the topic _schemas has a leader, and read the log of the broker. To accept records meanwhile: millrace topic alter TOPIC --config schema.validation.mode=report',
      subject: { type: 'broker', name: String(broker) },
      sinceMs: null,
      dueMs: null,
    },
  ]
}
