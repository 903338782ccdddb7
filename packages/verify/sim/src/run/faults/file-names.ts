import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { Plan } from '../plan/plan.ts'

/** The names of a node's own files and directories, without their numbers. */
export const OWN_NAMES: readonly string[] = [
  'journal',
  'journal-life',
  'stray',
  'reserved-space',
  'reserved-startup-space',
  'directory-stamp',
  'next-producer-id',
  'acks-1-topics',
  'broker-epoch',
  'meta.properties',
  'controllers.json',
  'settled-logs',
  'log-start-offset-checkpoint',
  '.kafka_cleanshutdown',
  'quorum',
  'raft',
  'snapshot',
  'damaged',
]

/** The suffixes by which a node recognises what a file or directory is. */
const ENDINGS = [
  '-0',
  '-delete',
  '-0.0123456789abcdef0123456789abcdef-delete',
  '-stray',
  '.log',
  '.deleted',
  '.tmp',
  '.new',
]
const MAX_NAME_LENGTH = 249

/**
 * Renames a plan's topics, using names that a node could confuse with its own files. Half of these plans have
 * case-insensitive disks.
 */
export function withDrawnNames(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`names/${plan.seed}`))
  const names: string[] = []
  while (names.length < plan.clients.topics.length) {
    const name = drawName(draw, names.at(-1))
    if (!names.includes(name)) names.push(name)
  }
  const topics = plan.clients.topics.map((topic, at) => ({ ...topic, name: names[at] as string }))
  return { ...plan, clients: { ...plan.clients, topics }, ...(draw.chance(50) ? { ignoresCase: true } : {}) }
}

/** Whether a plan has case-insensitive disks and two topics whose names differ only in case. */
export function hasCaseTwins({ ignoresCase, clients: { topics } }: Plan): boolean {
  return ignoresCase === true && new Set(topics.map(({ name }) => name.toLowerCase())).size < topics.length
}

/** Draws a name that a node could confuse with its own files, or with the name `before`. */
export function drawName(draw: Draw, before = 'journal'): string {
  const names = {
    // Journal files are numbered, and so look like the partition directories of a topic named `journal`.
    journal: 'journal',
    own: draw.pick(OWN_NAMES),
    ending: (before + draw.pick(ENDINGS)).slice(-MAX_NAME_LENGTH),
    case: before === before.toUpperCase() ? before.toLowerCase() : before.toUpperCase(),
    long: before.padEnd(MAX_NAME_LENGTH, 'x'),
  }
  return names[draw.weighted({ journal: 20, own: 25, ending: 20, case: 30, long: 5 })]
}
