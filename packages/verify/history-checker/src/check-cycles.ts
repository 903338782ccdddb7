import { getOrInsert } from '@millrace/base'
import type { Operation } from './operation.ts'
import type { Findings } from './findings.ts'
import type { HistoryIndex } from './history-index.ts'

/** Maps each transaction to the transactions that it read from, each with the poll that shows the read. */
type ReadsFrom = ReadonlyMap<string, ReadonlyMap<string, Operation>>

/**
 * Finds transactions that read each other's writes in a cycle (Adya's G1c). Only write-read edges count: Kafka allows
 * write-write cycles, because concurrent transactions interleave in the log.
 */
export function checkCycles(index: HistoryIndex, findings: Findings): void {
  const readsFrom = buildReadsFrom(index)
  const cycle = findCycle(readsFrom)
  if (cycle.length === 0) return
  const polls = cycle.map((name, at) => readsFrom.get(name)?.get(cycle[(at + 1) % cycle.length] as string))
  findings.add('G1c', `transactions have read each other's values in a cycle: ${cycle.join(' from ')}`, ...polls)
}

function buildReadsFrom({ partitions, senders }: HistoryIndex): ReadsFrom {
  const readsFrom = new Map<string, Map<string, Operation>>()
  for (const { polls } of partitions)
    for (const poll of polls) {
      const reader = poll.transaction?.name
      if (reader === undefined) continue
      const known = getOrInsert(readsFrom, reader, () => new Map<string, Operation>())
      for (const { value } of poll.values) {
        const writer = senders.get(value)?.operation.transaction?.name
        if (writer !== undefined && writer !== reader) known.set(writer, poll)
      }
    }
  return readsFrom
}

/** Searches the reads-from graph depth first. Returns the first cycle, or an empty list. */
function findCycle(readsFrom: ReadsFrom): readonly string[] {
  const writersOf = (name: string): Iterator<string, undefined> => (readsFrom.get(name) ?? new Map()).keys()
  const finished = new Set<string>()
  for (const start of readsFrom.keys()) {
    if (finished.has(start)) continue
    const path = [{ name: start, writers: writersOf(start) }]
    const onPath = new Set([start])
    for (let last = path.at(-1); last !== undefined; last = path.at(-1)) {
      const writer = last.writers.next().value
      if (writer === undefined) {
        path.pop()
        onPath.delete(last.name)
        finished.add(last.name)
      } else if (onPath.has(writer)) {
        const names = path.map(({ name }) => name)
        return names.slice(names.indexOf(writer))
      } else if (!finished.has(writer)) {
        path.push({ name: writer, writers: writersOf(writer) })
        onPath.add(writer)
      }
    }
  }
  return []
}
