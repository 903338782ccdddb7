// The option `from` of `app.run`. It is a fact of the application's state, and so is stored with the topology.
import { MillraceError, namedCommand } from '@millrace/base'
import type { Client, NewOffset } from '@millrace/client'
import { describe, type Description } from '../../graph/describe.ts'
import { Lineage } from '../../graph/lineage.ts'
import type { Topology } from '../../graph/topology.ts'
import { PLAUSIBLE_MS } from '../../task/event-time.ts'
import { isRunning } from '../versions/stored-topology.ts'

/** Returns `from` for each input that it applies to. A lookup needs the earlier values of its other side. */
export function startTimes(topology: Topology): ReadonlyMap<string, number> {
  const { from } = topology
  if (from === undefined) return new Map()
  const lineage = new Lineage(describe(topology))
  const versions = [...lineage.steps.values()].flatMap((step) =>
    step.type === 'asOf' ? (lineage.originTopics(step)[1] ?? []) : [],
  )
  const sources = topology.parts.flatMap((part) => part.sources)
  const isStream = (topic: string): boolean => sources.every((own) => own.topic !== topic || own.role === 'stream')
  return new Map(
    lineage.topics.flatMap((topic) => (isStream(topic) && !versions.includes(topic) ? [[topic, from]] : [])),
  )
}

/** Throws if a worker asks for another start than the one from which the state is computed. */
export function checkStart({ application, from }: Description, wanted: number | undefined): void {
  if (wanted === undefined || wanted === from) return
  const start = from === undefined ? 'the beginning of its inputs' : new Date(from).toISOString()
  throw new MillraceError(
    'CONFIG_INVALID',
    `${application} has already run from ${start}, so it cannot start from ${new Date(wanted).toISOString()}.`,
    {
      fix: `To reprocess from that time, run "${namedCommand('streams reset', application)}" first. To continue with the state, remove the option from.`,
    },
  )
}

/**
 * Moves a new application past the records that were written too early to have an event time of `from` or later. This
 * only saves reads, because the sources leave out the earlier events themselves.
 */
export async function skipToStart(client: Client, topology: Topology): Promise<void> {
  if (topology.from === undefined) return
  const [{ admin }, { name }] = [client, topology]
  const committed = await admin.groups.offsets(name)
  const offsets: NewOffset[] = []
  for (const [topic, from] of startTimes(topology)) {
    if (committed.some((commit) => commit.topic === topic)) continue
    const found = await admin.topicOffsets(topic, { timestamp: Math.max(0, from - PLAUSIBLE_MS) })
    for (const [partition, offset] of found.entries())
      if (offset !== null && offset > 0) offsets.push({ topic, partition, offset })
  }
  if (offsets.length === 0) return
  await admin.groups.alterOffsets(name, offsets).catch(async (error: unknown) => {
    // Another worker that starts at the same time has been faster.
    if (!(await isRunning(client, name))) throw error
  })
}
