import type { Draw } from '@millrace/base'
import type { Network } from '@millrace/sim-world'
import type { Cluster } from '../cluster/cluster.ts'
import type { RunDriver } from '../run-driver.ts'
import type { Sickness } from '../plan/degraded.ts'

export const FOR_EVER_US = 86_400_000_000
/** The host of the clients that measure a degraded cluster. */
export const WRITER_HOST = 'writers'

interface SicknessDeps {
  readonly cluster: Cluster
  readonly network: Network
  readonly driver: RunDriver
}

/** Draws the intensity of a sickness. Even the mildest one delays many writes by more than 250 ms. */
export function drawSickness(draw: Draw, kind: Sickness['kind']): Sickness {
  const periodic = (minMs: number, maxMs: number): Sickness => {
    const delayMs = draw.between(minMs, maxMs)
    return { kind, delayMs, healthyMs: draw.between(delayMs >> 1, delayMs) }
  }
  if (kind === 'disk-stalls') return periodic(1_000, 4_000)
  if (kind === 'pauses') return periodic(700, 2_500)
  return kind === 'link-flaps' ? periodic(2_000, 4_000) : { kind, delayMs: draw.between(250, 800) }
}

/** Makes a node sick, and returns the function that heals it. */
export function injectSickness(deps: SicknessDeps, id: number, sickness: Sickness): () => void {
  const { delayMs, healthyMs } = sickness
  let undo: (() => void) | null = null
  let isHealed = false
  const end = (): void => {
    undo?.()
    undo = null
  }
  const begin = (): void => {
    if (isHealed) return
    undo = beginEpisode(deps, id, sickness)
    if (healthyMs === undefined) return
    deps.driver.after(delayMs * 1_000, end)
    deps.driver.after((delayMs + healthyMs) * 1_000, begin)
  }
  begin()
  return () => {
    isHealed = true
    end()
  }
}

function beginEpisode({ cluster, network }: SicknessDeps, id: number, sickness: Sickness): () => void {
  const { kind, delayMs, sparesClients = false } = sickness
  const { storage, host } = cluster.node(id).machine
  const peers = cluster.nodes.map(({ machine }) => machine.host).filter((other) => other !== host)
  if (!sparesClients) peers.push(WRITER_HOST)
  const delayUs = delayMs * 1_000
  switch (kind) {
    case 'slow-disk':
    case 'disk-stalls':
      storage.setPersistentFault({ affects: () => true, extraUs: kind === 'slow-disk' ? delayUs : Infinity })
      return () => storage.setPersistentFault(null)
    case 'pauses':
      cluster.pause(id, delayUs)
      return () => undefined
    case 'power-cuts':
      cluster.powerCut(id, delayUs)
      return () => undefined
    case 'slow-link':
      for (const peer of peers) network.addRoundTrip(host, peer, delayUs)
      return () => peers.forEach((peer) => network.addRoundTrip(host, peer, -delayUs))
    default:
      return cutLinks(network, host, peers)
  }
}

/** Cuts the links between a host and its peers in both directions, and returns the function that heals them. */
export function cutLinks(network: Network, host: string, peers: readonly string[]): () => void {
  const links = peers.flatMap((peer) => [[host, peer] as const, [peer, host] as const])
  for (const link of links) network.cut(...link)
  return () => links.forEach((link) => network.heal(...link))
}
