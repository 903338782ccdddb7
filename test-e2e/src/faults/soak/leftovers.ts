// Finds anything that the nodes still retain for deleted or expired resources.
import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { PREFIX } from './cycles.ts'
import { type SoakCluster, type SoakNode, STEADY_TOPIC } from './soak-cluster.ts'

const POLL_INTERVAL_MS = 15_000
/** Metrics that do not count as leftovers, because a node deliberately keeps traffic statistics for recent clients. */
const OF_CLIENTS = /^millrace_traffic_client/
const LISTENING = '0A'

/** Waits until everything has expired. Returns whatever remains after `timeoutMs`, by kind, except what is `known`. */
export async function leftovers(
  cluster: SoakCluster,
  timeoutMs: number,
  known: readonly string[],
): Promise<Record<string, readonly string[]>> {
  for (const endMs = performance.now() + timeoutMs; ; await sleep(POLL_INTERVAL_MS)) {
    // Inspect the nodes first, because the requests below open connections that would look like leftovers.
    const ofNodes = onNodes(cluster, known)
    const answers = await inAnswers(cluster).catch((error: unknown) => ({ 'failed questions': [String(error)] }))
    const left = Object.entries({ ...ofNodes, ...answers }).filter(([, names]) => names.length > 0)
    if (left.length === 0 || performance.now() > endMs) return Object.fromEntries(left)
  }
}

export function onNodes({ nodes }: SoakCluster, known: readonly string[] = []): Record<string, readonly string[]> {
  const each = (find: (node: SoakNode) => readonly string[]): string[] =>
    nodes
      .flatMap((node) => find(node).map((name) => `node ${node.process.id}: ${name}`))
      .filter((name) => !known.includes(name))
  return {
    directories: each(({ process }) => readdirSync(process.data).filter((name) => name.includes(PREFIX))),
    'open files': each((node) => openFiles(node).filter((path) => path.includes(PREFIX) || path.endsWith('(deleted)'))),
    connections: each(acceptedSockets),
  }
}

async function inAnswers(cluster: SoakCluster): Promise<Record<string, readonly string[]>> {
  await using client = cluster.client({ clientId: 'operator' })
  const { admin } = client
  const passing = (names: readonly string[]): string[] => names.filter((name) => name.includes(PREFIX))
  const texts = (service: 'http' | 'registry', path: string): Promise<string[]> =>
    Promise.all(cluster.nodes.map(async (node) => (await cluster.http(node, service, { path })).text))
  const metrics = (await texts('http', '/metrics')).flatMap((text) => text.split('\n'))
  const producers = await Promise.all([0, 1, 2].map((partition) => admin.producers(STEADY_TOPIC, partition)))
  return {
    topics: passing((await admin.listTopics()).map(({ name }) => name)),
    groups: passing((await admin.groups.list()).map(({ groupId }) => groupId)),
    'transactional ids': passing((await admin.transactions.list()).map(({ transactionalId }) => transactionalId)),
    producers: producers.flat().map(({ producerId }) => String(producerId)),
    subjects: passing(await texts('registry', '/subjects?deleted=true')),
    'metric lines': passing(metrics).filter((line) => !OF_CLIENTS.test(line)),
  }
}

function openFiles({ process: { pid } }: SoakNode): string[] {
  return readdirSync(`/proc/${pid}/fd`).flatMap((descriptor) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${descriptor}`)
    } catch {
      // The descriptor was closed in the meantime.
      return []
    }
  })
}

/** The sockets that the node has open for clients. */
function acceptedSockets(node: SoakNode): string[] {
  const ports = [node.process.port, node.saslPort, ...Object.values(node.ports)]
  const open = new Set(openFiles(node))
  return readFileSync(`/proc/${node.process.pid}/net/tcp`, 'utf8')
    .split('\n')
    .flatMap((line) => {
      const [, local = '', , state, , , , , , inode] = line.trim().split(/\s+/)
      const port = Number.parseInt(local.split(':')[1] ?? '', 16)
      return ports.includes(port) && state !== LISTENING && open.has(`socket:[${inode}]`)
        ? `socket ${inode} on port ${port}`
        : []
    })
}
