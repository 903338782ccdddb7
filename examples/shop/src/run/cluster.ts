// A three-node cluster on this machine, secured with TLS, SCRAM and ACLs. It has a schema registry and a console, and
// uses a local directory as its object store.
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { withClient } from './access.ts'
import { freePort, untilReady } from './network.ts'
import { MILLRACE, Program } from './program.ts'

const NODES = [0, 1, 2]
/**
 * What to add to a node's client port to get each of its other ports. `millrace security init` uses the same layout.
 */
const PORTS = { clients: 0, registry: 100, console: 200, peers: 10_000, metrics: 20_000 }

export interface Cluster {
  /** The properties file of the administrator. */
  readonly adminConfig: string
  /** The URLs of all registry instances, separated by commas. */
  readonly registryUrl: string
  readonly consoleUrl: string
  close(): Promise<void>
}

export async function startCluster(directory: string): Promise<Cluster> {
  const port = await freePort(NODES.flatMap((node) => Object.values(PORTS).map((distance) => distance + node)))
  const address = (listener: keyof typeof PORTS, node: number): string => `127.0.0.1:${port + PORTS[listener] + node}`
  const init = [MILLRACE, 'security', 'init', directory, '--port', String(port), '--name', 'shop']
  await promisify(execFile)(process.execPath, [
    ...init,
    '--registry',
    '--console',
    '--bucket',
    join(directory, 'bucket'),
  ])

  const nodes = NODES.map((node) => {
    const config = join(directory, `node-${node + 1}.properties`)
    const log = join(directory, `node-${node + 1}.log`)
    return new Program({ command: [process.execPath, MILLRACE, 'server', '--config', config], log })
  })

  const cluster = {
    adminConfig: join(directory, 'admin.properties'),
    registryUrl: NODES.map((node) => `https://${address('registry', node)}`).join(),
    consoleUrl: `https://${address('console', 0)}`,
    // Kill the nodes. A controlled shutdown would gain nothing: acknowledged records are already on disk, and no node
    // remains to take over.
    close: async () => void (await Promise.all(nodes.map((node) => node.stop('SIGKILL')))),
  }
  try {
    for (const node of nodes) node.start()
    await Promise.all(
      nodes.map((node, at) => untilReady(`Node ${at + 1}`, node, () => checkBroker(cluster.adminConfig, at + 1))),
    )
    return cluster
  } catch (error) {
    await cluster.close()
    throw error
  }
}

async function checkBroker(adminConfig: string, id: number): Promise<void> {
  const { brokers } = await withClient(adminConfig, (client) => client.admin.describeCluster())
  if (!brokers.some((broker) => broker.id === id)) throw new Error('it has not joined the cluster')
}
