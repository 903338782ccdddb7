import { Draw } from '@millrace/base'
import { Violation } from '@millrace/history-checker'
import { SeededRandom } from '@millrace/runtime'
import { ERASED_TOPIC } from '../../workload/erasures/plan.ts'
import type { Plan, ForeignFile } from '../plan/plan.ts'
import type { Machine, SimNode } from '../cluster/sim-node.ts'
import type { Trace } from '../trace.ts'

const COPIES = ['*.bak', '*-20261226', '*.old-delete', 'backup-20261226', 'backup/*', 'stray/saved']
const FILES = [
  'notes.txt',
  'notes.tmp',
  'dump-1',
  'journal-0.bak',
  'journal-7/notes.txt',
  'lost+found/#12',
  'reports-2026/00000000000000000000.log',
  'to-delete/notes.txt',
]
/** An erasure replaces the segments of its topic in `stray/`, and removes their indexes. */
const ERASED_STRAY = new RegExp(`^has deleted .*/stray/${ERASED_TOPIC}-[^/]+/\\d{20}\\.`)

/** Makes other programs put files into the plan's log directories. */
export function withForeignFiles(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`foreign/${plan.seed}`))
  const foreign = Array.from({ length: draw.between(2, 10) }, (): ForeignFile => {
    const isCopy = draw.chance(50)
    const atUs = draw.between(1_000_000, Math.floor(plan.horizonUs / 2))
    return { atUs, node: draw.pick(plan.nodes).id, name: draw.pick(isCopy ? COPIES : FILES), isCopy }
  })
  return { ...plan, foreign }
}

/** Adds a foreign file to a log directory, unless the directory has no partitions at that time. */
export function addForeignFile(
  { atUs, name, isCopy }: ForeignFile,
  { config, storage, host }: Machine,
  trace: Trace,
): void {
  const directory = config.logDirs[atUs % config.logDirs.length] as string
  const partitions = storage.directories(directory).filter((directory) => /^.{1,200}-\d+$/.test(directory))
  const partition = partitions[atUs % partitions.length]
  if (partition === undefined) return
  const path = `${directory}/${name.replace('*', partition)}`
  if (storage.addForeign(path, isCopy ? `${directory}/${partition}` : undefined))
    trace.add('operator', `creates ${path} on ${host}${isCopy ? `, a copy of ${partition}` : ''}`)
}

/** Checks that no node has changed or deleted another program's file. Moving it is allowed. */
export function checkForeignFiles(nodes: readonly SimNode[]): void {
  for (const { machine } of nodes) {
    const harm = machine.storage.foreignChanges.find((change) => !ERASED_STRAY.test(change))
    if (harm !== undefined)
      throw new Violation('foreign-file', `${machine.host} ${harm}, which another program has written`)
  }
}
