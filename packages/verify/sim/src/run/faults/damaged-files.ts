import { Draw } from '@millrace/base'
import { SeededRandom } from '@millrace/runtime'
import type { SimStorage } from '@millrace/sim-world'
import type { Action, TargetedDamage } from '../plan/action.ts'
import { FAULTLESS_DISK, FAULTLESS_NETWORK } from '../plan/faultless.ts'
import type { Plan } from '../plan/plan.ts'

const S = 1_000_000

/**
 * The files that each kind of damage targets. Targeting is needed because random damage rarely hits a file that is
 * about to be read. Each kind of segment damage affects one topic.
 */
const TARGETS: Record<TargetedDamage, { readonly files: RegExp; readonly how: Parameters<SimStorage['corrupt']>[1] }> =
  {
    'unreadable-segments': { files: /\/topic-1-\d+\/\d+\.log$/, how: 'unreadable' },
    'shortened-segments': { files: /\/topic-2-\d+\/\d+\.log$/, how: 'shortened' },
    'torn-segments': { files: /\/topic-3-\d+\/\d+\.log$/, how: 'torn' },
    'garbled-checkpoint': { files: /\/(replication|log-start)-offset-checkpoint$/, how: 'garbled' },
    'garbled-snapshots': { files: /\.mrsnap$/, how: 'garbled' },
  }

export function isTargeted(damage: string): damage is TargetedDamage {
  return damage in TARGETS
}

/**
 * Damages every file that this kind of damage targets. Returns a description of the damage, or null if no file matches.
 */
export function damageTargets(storage: SimStorage, damage: TargetedDamage): string | null {
  const { files, how } = TARGETS[damage]
  const paths = storage.files.filter((path) => files.test(path))
  for (const path of paths) storage.corrupt(path, how)
  return paths.length === 0 ? null : `${how}: ${paths.join(', ')}`
}

/**
 * Makes a short plan in which one node's disk fills up, then gets bad sectors, and finally is both full and damaged
 * after a crash.
 */
export function withDamagedFiles(plan: Plan): Plan {
  const draw = new Draw(new SeededRandom(`damaged-files/${plan.seed}`))
  const { id: node } = draw.pick(plan.nodes)
  const crashUs = draw.between(9 * S, 10 * S)
  const atStart = ['shortened-segments', 'torn-segments', 'garbled-checkpoint', 'garbled-snapshots'] as const
  const acts: Action[] = [
    // Fill the disk repeatedly. After a single fill, the node frees its reserved space, so small writes may still
    // succeed.
    ...[2, 2.5, 3, 3.5, 4].map((at): Action => ({ kind: 'disk-full', atUs: at * S, forUs: S / 2 - 1, node })),
    // Restart the node first, so that it must read the early records from disk.
    { kind: 'stop', atUs: 5 * S, forUs: S / 5, node },
    { kind: 'damage', atUs: 7 * S, forUs: 0, node, damage: 'unreadable-segments' },
    ...[...atStart, 'lost-vote' as const]
      .filter(() => draw.chance(90))
      .map((damage): Action => ({ kind: 'damage', atUs: crashUs, forUs: S / 2, node, damage })),
    ...[0.25, 1].map((after): Action => ({ kind: 'disk-full', atUs: crashUs + after * S, forUs: 0.75 * S - 1, node })),
  ]
  const topics = [1, 2, 3].map((at) => ({
    name: `topic-${at}`,
    partitions: at === 2 ? 1 : 3,
    replicas: 3,
    minInSync: 2,
  }))
  const properties = {
    ...plan.properties,
    'flush.mode': 'fsync',
    'log.roll.ms': '604800000',
    'metadata.log.max.record.bytes.between.snapshots': '1000',
    'leader.imbalance.check.interval.seconds': '1',
  }
  const clients = { ...plan.clients, topics }
  return {
    ...plan,
    acts,
    clients,
    properties,
    network: FAULTLESS_NETWORK,
    disk: FAULTLESS_DISK,
    horizonUs: 12 * S,
    lost: [],
  }
}
