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
 * Looks for another running node with our node ID, by probing the addresses that the settings and the metadata log have
 * for that ID. These addresses normally reach this process. If our configuration or disk was copied from another node,
 * they reach that node instead.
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
