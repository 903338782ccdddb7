import type { IoErrorCode } from '@millrace/base'

interface At {
  /** The virtual time of the fault. */
  readonly atUs: number
}

interface Lasting extends At {
  /** How long the fault lasts. Then the node starts again, or the link works again. */
  readonly forUs: number
}

/** Routine operations. The manual allows all of them, as long as the other nodes keep their disks. */
export type OperatorAct =
  | (Lasting & {
      /** A disk is not mounted: a log directory is empty at the next start. After `forUs` the node starts again with the disk. */
      readonly kind: 'unmount'
      readonly node: number
      /** An index into `log.dirs`, modulo its length. */
      readonly folder: number
    })
  | (Lasting & {
      /** For some time a second node runs at another address with a copy of the configuration file, and perhaps of the disk. */
      readonly kind: 'second-node'
      readonly node: number
      readonly disk: 'empty' | 'copy'
    })
  | (Lasting & {
      /** Controllers get other addresses, which are in all files from then on. If there are several, all nodes of the cluster are stopped meanwhile. */
      readonly kind: 'new-address'
      readonly nodes: readonly number[]
    })
  /** A new directory is prepended to `log.dirs`. */
  | (Lasting & { readonly kind: 'new-folder'; readonly node: number })
  /** A controller is removed from the voters, and added again later. */
  | (Lasting & { readonly kind: 'remove-vote'; readonly node: number })
  /** A broker is drained, stopped and unregistered, and starts again later. */
  | (Lasting & { readonly kind: 'remove-broker'; readonly node: number })

/** A fault that the nemesis injects, or something that an operator does. It has no effect if it does not apply at its time, for example because the node is already down. */
export type Act = Fault | OperatorAct

export type Fault =
  | (Lasting & { readonly kind: 'kill' | 'power-cut' | 'pause'; readonly nodes: readonly number[] })
  | (Lasting & { readonly kind: 'stop' | 'wipe'; readonly node: number })
  | (Lasting & { readonly kind: 'disk-full' | 'slow-disk'; readonly node: number })
  | (Lasting & {
      /** One of several log directories fails. Later its disk works again, with the old content or empty, and the node is restarted. */
      readonly kind: 'dead-directory'
      readonly node: number
      readonly comesBack: 'whole' | 'empty'
    })
  | (Lasting & {
      /** Durable data is damaged. If `forUs` is above 0 the node is down meanwhile, and finds the damage when it starts. */
      readonly kind: 'damage'
      readonly node: number
      readonly damage: DamageKind | AimedDamage
    })
  | (Lasting & {
      /** The disk is replaced by a backup that was made `ageUs` earlier. */
      readonly kind: 'restore'
      readonly node: number
      readonly ageUs: number
      /** How long it took to copy the files one by one. Absent for a snapshot of the whole disk. */
      readonly copyUs?: number
      /** A broker that keeps its disk. As long as it has everything, any number of other brokers may be restored. */
      readonly intact?: number
    })
  | (Lasting & {
      readonly kind: 'cut'
      readonly from: readonly string[]
      readonly to: readonly string[]
      readonly bothWays: boolean
    })
  | (Lasting & { readonly kind: 'clog'; readonly from: string; readonly to: string })
  | (At & { readonly kind: 'break'; readonly from: string; readonly to: string })
  | (At & {
      readonly kind: 'clock-jump'
      readonly node: number
      readonly byMs: number
      /** The change is spread over this time. The default is one step. */
      readonly forUs?: number
    })
  | (At & {
      readonly kind: 'io-error'
      readonly node: number
      readonly operation: 'read' | 'append' | 'sync' | 'open'
      readonly code: IoErrorCode
    })

export type ActKind = Act['kind']

export type FaultKind = Fault['kind']

export type DamageKind = 'bit-rot' | 'misdirected-write' | 'lost-file' | 'lost-vote'

/** Damage to all files of one kind. */
export type AimedDamage =
  | 'unreadable-segments'
  | 'shortened-segments'
  | 'torn-segments'
  | 'garbled-checkpoint'
  | 'garbled-snapshots'

export const FAULT_KINDS: readonly FaultKind[] = [
  'kill',
  'power-cut',
  'pause',
  'stop',
  'wipe',
  'disk-full',
  'slow-disk',
  'damage',
  'cut',
  'clog',
  'break',
  'clock-jump',
  'io-error',
  'dead-directory',
  'restore',
]

export const OPERATION_KINDS: readonly OperatorAct['kind'][] = [
  'unmount',
  'second-node',
  'new-address',
  'new-folder',
  'remove-vote',
  'remove-broker',
]

export function isOfOperator(act: Act): act is OperatorAct {
  return OPERATION_KINDS.some((kind) => kind === act.kind)
}

/** The host of a node on the simulated network. */
export function hostOf(node: number): string {
  return `node${node}`
}

/** Describes a fault in one line. */
export function describeAct(act: Act): string {
  const lasting =
    'forUs' in act && act.forUs !== undefined && act.forUs > 0 ? ` for ${(act.forUs / 1e6).toFixed(1)} s` : ''
  switch (act.kind) {
    case 'kill':
    case 'power-cut':
    case 'pause':
      return `${act.kind} of ${act.nodes.map(hostOf).join(', ')}${lasting}`
    case 'damage':
      return `${act.damage} on ${hostOf(act.node)}${lasting === '' ? '' : `, which is down${lasting}`}`
    case 'restore':
      return `the disk of ${hostOf(act.node)} is replaced by a backup from ${(act.ageUs / 1e6).toFixed(1)} s ago${act.copyUs === undefined ? '' : ', made file by file'}; the node is down${lasting}`
    case 'cut':
      return `network partition ${act.bothWays ? 'between' : 'from'} ${act.from.join(', ')} ${act.bothWays ? 'and' : 'to'} ${act.to.join(', ')}${lasting}`
    case 'clog':
      return `messages from ${act.from} to ${act.to} are delayed${lasting}`
    case 'break':
      return `connections between ${act.from} and ${act.to} break`
    case 'clock-jump':
      return `the wall clock of ${hostOf(act.node)} is changed by ${act.byMs} ms${lasting.replace('for', 'within')}`
    case 'dead-directory':
      return `the disk of a log directory of ${hostOf(act.node)} fails${lasting}, then it is back ${act.comesBack === 'whole' ? 'with its data' : 'empty'}`
    case 'unmount':
      return `log directory ${act.folder + 1} of ${hostOf(act.node)} is not mounted${lasting}`
    case 'second-node':
      return `a second node with the node.id of ${hostOf(act.node)} and ${act.disk === 'copy' ? 'a copy of its disk' : 'an empty disk'} runs${lasting}`
    case 'new-address':
      return `${act.nodes.map(hostOf).join(', ')} ${act.nodes.length > 1 ? 'get other addresses; all nodes are' : 'gets another address; it is'} down${lasting}`
    case 'new-folder':
      return `${hostOf(act.node)} gets a new directory, first in log.dirs; it is down${lasting}`
    case 'remove-vote':
      return `${hostOf(act.node)} is removed from the voters${lasting}`
    case 'remove-broker':
      return `${hostOf(act.node)} is drained and removed${lasting}`
    case 'io-error':
      return `the next ${act.operation} of ${hostOf(act.node)} fails with ${act.code}`
    default:
      return `${act.kind} of ${hostOf(act.node)}${lasting}`
  }
}
