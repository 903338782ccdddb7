import { MillraceError } from '@millrace/base'
import type { Environment, FaultKind } from '../types.ts'
import type { ProcessNode } from './process-node.ts'
import type { NodeAddress } from './properties.ts'

export type LinkState = Parameters<Environment['links']>[0]

/** The part of an environment that is specific to containers, namespaces or plain processes. */
export interface Machines {
  readonly nodes: readonly ProcessNode[]
  /** The node addresses, starting with node 1. */
  readonly addresses: readonly NodeAddress[]
  /** The unsupported faults, with the reason. */
  readonly impossible: Partial<Record<FaultKind, string>>
  links(state: LinkState): Promise<void>
  /**
   * Kills all processes and removes everything except the directory. Synchronous, because it also runs while this
   * process exits.
   */
  remove(): void
}

/** Marks every fault that needs to drop packets as unsupported, with this reason. */
export function withoutDrops(reason: string): Machines['impossible'] {
  return {
    'cut-one-way': reason,
    'cut-both-ways': reason,
    'cut-partly': reason,
    'cut-ring': reason,
    'lossy-links': reason,
    'flapping-link': reason,
    'vanished-node': reason,
  }
}

/** Marks every fault that needs to delay packets as unsupported, with this reason. */
export function withoutDelays(reason: string): Machines['impossible'] {
  return { 'slow-links': reason, 'slow-node-link': reason }
}

/** Implements `links` for machines that do not support network faults. */
export function fixedLinks(reason: string): Machines['links'] {
  return async ({ cut = [], unplugged = [], delayMs = 0, loss = 0 }) => {
    if (cut.length > 0 || unplugged.length > 0 || delayMs > 0 || loss > 0)
      throw new MillraceError('CONFIG_INVALID', `The network cannot be changed: ${reason}.`)
  }
}
