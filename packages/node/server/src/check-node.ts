import { formatAddress, IoError, MillraceError, type World } from '@millrace/base'
import { isSamePort } from './listeners.ts'
import { readMeta } from './meta-properties.ts'
import type { NodeConfig } from './node-config.ts'
import { listenerStreams, withPeerSecurity } from './security/protections.ts'

/**
 * Rejects if valid settings would still keep the node from starting: a port that is set twice, unusable TLS files, or a
 * directory of another node. It binds, locks and writes nothing, so the node may be running.
 */
export async function checkNode(world: World, config: NodeConfig): Promise<void> {
  rejectSharedPorts(config)
  await withPeerSecurity(world, config.security)
  for (const { tls } of config.security.listeners.values()) await listenerStreams(world, tls)
  for (const path of new Set([...config.logDirs, config.metadataDir]))
    await readMeta(world.disk, path, config.nodeId).catch((error: unknown) => {
      // A failed disk is no fault of the settings, and the node can start with its other disks.
      const isOfDisk = error instanceof IoError || (error instanceof MillraceError && error.code === 'STORE_DAMAGED')
      if (!isOfDisk) throw error
    })
}

function rejectSharedPorts({ broker, listeners, peer, http, registry, console }: NodeConfig): void {
  const users = [
    ...listeners.map(({ name, bind }) => ({ name: `listener ${name}`, bind })),
    { name: 'the listener for other nodes', bind: peer.bind },
    // A controller-only node runs without its HTTP endpoint if the port is taken.
    ...(http === null || !broker ? [] : [{ name: 'http.listener', bind: http.bind }]),
    ...(registry === null ? [] : [{ name: 'schema.registry.listener', bind: registry }]),
    ...(console === null ? [] : [{ name: 'console.listener', bind: console }]),
  ]
  for (const [at, { name, bind }] of users.entries()) {
    const other = users.slice(0, at).find((user) => isSamePort(user.bind, bind))
    if (other !== undefined)
      throw new MillraceError('CONFIG_INVALID', `Both ${other.name} and ${name} use ${formatAddress(bind)}.`, {
        fix: 'Give one of them another port.',
      })
  }
}
