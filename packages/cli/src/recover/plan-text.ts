import { isoTime, pluralize } from '@millrace/base'
import type { RecoveryPlan } from '@millrace/server'
import { displayName, print } from '../output.ts'
import { withProgramName } from '../program-name.ts'
import { printTable } from '../tables.ts'

type Partition = RecoveryPlan['partitions'][number]

const RISKS = [
  'What the other nodes did after this one lost contact is not recovered. Transactions may be partial, and removed users, ACLs and topics may return.',
  'The cluster gets a new ID, new records skip a billion offsets, and open transactions are aborted.',
]

/** Prints the plan, with one row for the partitions of a topic that share a state. */
export function printPlan({ nodeId, clusterId, inSyncAt, partitions, damage, notes }: RecoveryPlan): void {
  const states = {
    'in-sync': `in sync as of ${inSyncAt === null ? 'an unknown time' : isoTime(inSyncAt)}`,
    behind: 'behind',
    'no-copy': 'no copy',
  }
  const row = (alike: readonly Partition[]): string[] => {
    const { topic, state } = alike[0] as Partition
    return [topic, rangesText(alike.map(({ partition }) => partition)), states[state]]
  }
  print(`Node ${nodeId} of cluster ${clusterId} knows ${pluralize(partitions.length, 'partition')}.\n\n`)
  const groups = Map.groupBy(partitions, ({ topic, state }) => `${topic} ${state}`)
  printTable(['TOPIC', 'PARTITIONS', 'STATE'], Array.from(groups.values(), row))
  const lines = [...damage.map((text) => `Missing: ${text}.`), ...notes, ...RISKS]
  print(`\n${lines.map((line) => `${withProgramName(displayName(line))}\n`).join('')}`)
}

/** Writes ascending numbers as `0-3, 7`. */
function rangesText(numbers: readonly number[]): string {
  const firsts = numbers.filter((number, at) => numbers[at - 1] !== number - 1)
  const lasts = numbers.filter((number, at) => numbers[at + 1] !== number + 1)
  return firsts.map((first, at) => (first === lasts[at] ? `${first}` : `${first}-${lasts[at]}`)).join(', ')
}
