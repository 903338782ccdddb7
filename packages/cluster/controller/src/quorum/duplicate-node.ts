import type { Address, World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { distinct } from './address-book.ts'
import { probeNode, isMember } from './probe.ts'

export interface DuplicateNodeHooks {
  /** That of this node. */
  readonly hello: Hello
  found(address: Address, duplicate: Hello): void
  /** All have responded, or will not. */
  done?(): void
}

/**
 * Looks for another process with this node's id, which belongs to a cluster, at the addresses that configuration and log have for this node.
 * With a copied configuration file or disk they lead to the node from which the copy was made; usually they lead to this process.
 */
export function findDuplicateNode(world: World, addresses: readonly Address[], hooks: DuplicateNodeHooks): void {
  const { nodeId, processId } = hooks.hello
  const asked = distinct(addresses)
  let left = asked.length
  if (left === 0) hooks.done?.()
  for (const address of asked)
    probeNode(world, address, hooks.hello, (responder) => {
      if (isMember(responder) && responder.nodeId === nodeId && responder.processId !== processId)
        hooks.found(address, responder)
      if (--left === 0) hooks.done?.()
    })
}
