import { firstIndex } from '@millrace/base'
import type { Operation } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex, PartitionHistory } from './history-index.ts'

/**
 * Checks that no record is skipped or reordered within a poll or between one client's consecutive polls. Also checks
 * that no acknowledged record was skipped by every reader.
 */
export function checkSkips(index: HistoryIndex, partition: PartitionHistory, findings: Findings): void {
  const records = new Records(index, partition)
  for (const poll of partition.polls) checkPoll(poll, records, findings)
  checkPassed(index, partition, checkRuns(partition, records, findings), findings)
}

/** The offsets of the records that no reader may skip. Without transactions, that is every offset. */
class Records {
  /** The known offsets with a committed record, in order; null if there are no gaps. */
  private readonly offsets: Float64Array | null = null

  constructor(index: HistoryIndex, { sends, polls, hasTransactions }: PartitionHistory) {
    if (!hasTransactions) return
    const written = sends.filter((send) => index.isCommitted(send))
    const read = polls.filter(({ committedOnly }) => committedOnly === true)
    const offsets = [...written, ...read].flatMap(({ values }) => values.map(({ offset }) => offset))
    this.offsets = Float64Array.from(offsets).sort()
  }

  /** Whether there is a record in [from, to). */
  isBetween(from: number, to: number): boolean {
    const { offsets } = this
    if (offsets === null || to <= from) return to > from
    const next = firstIndex(offsets.length, (at) => (offsets[at] as number) >= from)
    return (offsets[next] ?? Infinity) < to
  }
}

function checkPoll(poll: Operation, records: Records, findings: Findings): void {
  let expected = poll.from ?? poll.values[0]?.offset ?? 0
  for (const { offset, value } of poll.values) {
    if (offset < expected || (offset > expected && records.isBetween(expected, offset))) {
      const invariant = offset > expected ? 'poll-skip' : 'nonmonotonic-poll'
      return findings.add(invariant, `${value} has offset ${offset}, but the next offset is ${expected}`, poll)
    }
    expected = offset + 1
  }
}

/** Consecutive offsets that a client has read. */
interface Run {
  readonly from: number
  to: number
  last: Operation
}

/** Checks that each poll starts where the previous poll ended, except after a seek or a rebalance. */
function checkRuns({ polls, afterClaims }: PartitionHistory, records: Records, findings: Findings): readonly Run[] {
  const runs: Run[] = []
  const byClient = new Map<string, Run>()
  for (const poll of polls) {
    const { client, outcome, values, moved, from } = poll
    if (outcome !== 'ok' || values.length === 0) continue
    const first = values[0]?.offset ?? 0
    const to = (values.at(-1)?.offset ?? 0) + 1
    const run = byClient.get(client)
    if (run === undefined || moved === true || afterClaims.has(poll)) {
      const next = { from: Math.min(from ?? first, first), to, last: poll }
      byClient.set(client, next)
      runs.push(next)
      continue
    }
    if (records.isBetween(run.to, first))
      findings.add('poll-skip', `${client} skipped the offsets from ${run.to} to ${first}`, run.last, poll)
    if (first < run.to)
      findings.add('nonmonotonic-poll', `${client} went back from offset ${run.to} to ${first}`, run.last, poll)
    Object.assign(run, { to, last: poll })
  }
  return runs
}

/**
 * Reports an acknowledged record as lost if readers moved past its offset but no reader received it. Records beyond the
 * highest offset that was read are not checked.
 */
function checkPassed(index: HistoryIndex, partition: PartitionHistory, runs: readonly Run[], findings: Findings): void {
  const { sends, read, deletable } = partition
  const end = runs.reduce((max, { to }) => Math.max(max, to), 0)
  for (const send of sends) {
    if (!index.isCommitted(send)) continue
    for (const { value, offset } of send.values) {
      if (offset < deletable || offset >= end || read.has(offset)) continue
      const run = runs.find(({ from, to }) => from <= offset && offset < to)
      if (run !== undefined)
        findings.add(
          ...partition.describeAbsence(
            'lost-write',
            value,
            `was acknowledged at offset ${offset}, but readers skip it`,
          ),
          send,
          run.last,
        )
    }
  }
}
