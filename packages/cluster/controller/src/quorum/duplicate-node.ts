import type { Address, World } from '@millrace/base'
import type { Hello } from '@millrace/rpc'
import { distinct } from './address-book.ts'
import { probeNode, isMember } from './probe.ts'

export interface DuplicateNodeHooks {
  /** This node's hello message. */
  readonly hello: Hello
  found(address: Address, duplicate: Hello): void
  /** Called when every probe has been answered or has failed. */
  done?(): void
}

/**
 * Probes this node's own configured and logged addresses for another cluster member with the same node ID. They
 * normally lead to this process. If the configuration or disk was copied, they lead to the original node.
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
