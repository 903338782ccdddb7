import type { MoveTarget } from '@millrace/operations'
import { UsageError } from '../failure.ts'
import { readJson } from '../text-encoding.ts'

const FORM = 'Write { "version": 1, "partitions": [{ "topic": "orders", "partition": 0, "replicas": [1, 2] }] }.'

/** Reads a file of `kafka-reassign-partitions --reassignment-json-file`. Throws `UsageError` unless every entry can be used. */
export function readReassignments(file: string): readonly MoveTarget[] {
  const { version = 1, partitions } = (readJson(file, FORM) ?? {}) as Record<string, unknown>
  if (version !== 1) throw new UsageError(`${file} has the unknown version ${JSON.stringify(version)}.`, FORM)
  if (!Array.isArray(partitions) || partitions.length === 0) throw new UsageError(`${file} lists no partitions.`, FORM)
  const targets = new Map<string, MoveTarget>()
  for (const [at, entry] of partitions.entries()) {
    const origin = `Entry ${at + 1} of ${file}`
    const target = parseEntry(entry, origin)
    const name = `${target.topic}-${target.partition}`
    if (targets.has(name)) throw new UsageError(`${origin} repeats ${name}.`, 'Give each partition once.')
    targets.set(name, target)
  }
  return [...targets.values()]
}

function parseEntry(entry: unknown, origin: string): MoveTarget {
  const { topic, partition, replicas, log_dirs: directories } = (entry ?? {}) as Record<string, unknown>
  const to: readonly unknown[] = Array.isArray(replicas) ? replicas : []
  if (typeof topic !== 'string' || !isId(partition) || to.length === 0 || !to.every(isId))
    throw new UsageError(`${origin} needs a topic, a partition number and a list of broker ids.`, FORM)
  if (new Set(to).size < to.length) throw new UsageError(`${origin} lists a broker twice.`, 'Give each broker once.')
  if ([directories ?? []].flat().some((directory) => directory !== 'any'))
    throw new UsageError(
      `${origin} names a log directory, but this command moves replicas only between brokers.`,
      'Use "any" in log_dirs, and then millrace disk move.',
    )
  return { topic, partition, to }
}

function isId(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 0
}
