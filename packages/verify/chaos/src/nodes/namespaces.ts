import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { tryRunSync } from './commands.ts'
import { ImageDisk, unmountImages } from '../faults/disk.ts'
import { DELAYS, type Machines, without } from './machines.ts'
import { Network, removeNamespaces } from '../faults/network.ts'
import { whyNoDelays, whyNoPython } from '../faults/packets.ts'
import { removeThrottles } from '../faults/throttle.ts'
import { type ClusterSettings, type NodeSettings, ProcessNode } from './process-node.ts'
import type { NodeAddress } from './properties.ts'
import { isLeftover, newRunName } from './run-name.ts'

const TOOLS = ['ip', 'iptables-restore', 'nsenter', 'mkfs.ext4', 'mount', 'fallocate', 'fsfreeze']

/** What `uid_map` contains outside of user namespaces. */
const ALL_USERS = /^\s*0\s+0\s+4294967295\s*$/

/** A node with a network namespace and a disk of its own. */
class NamespaceNode extends ProcessNode {
  readonly disk: ImageDisk
  private readonly network: Network

  constructor(id: number, settings: ClusterSettings, network: Network) {
    super(id, settings)
    this.network = network
    this.disk = new ImageDisk(join(this.files.directory, `${network.name}-n${id}.ext4`), this.files.disk)
  }

  override async cutPower(): Promise<void> {
    // Pause the node first, so that it cannot react to its disk failing before it is killed.
    await this.pause()
    await this.disk.cutPower(() => this.kill())
  }

  override fillDisk(full: boolean): Promise<void> {
    return this.disk.fill(full)
  }

  isDiskFull(): boolean {
    return this.disk.isFull
  }

  override hangDisk(hangs: boolean): Promise<void> {
    return hangs && this.running ? this.disk.hang(this.pid) : this.disk.resume()
  }

  override async delayDisk(delayMs: number): Promise<void> {
    if (this.disk.delay === null) await super.delayDisk(delayMs)
    else this.disk.delay(delayMs)
  }

  protected override async signal(signal: NodeJS.Signals): Promise<void> {
    await super.signal(signal)
    // End any disk hang, because a process cannot exit while it waits for I/O.
    if (signal === 'SIGKILL') await this.disk.resume()
  }

  protected override command(): readonly string[] {
    return [...this.network.enterNode(this.id), ...super.command()]
  }
}

/** Returns the reason why nodes cannot run in network namespaces on this machine, or null if they can. */
export function whyNoNamespaces(): string | null {
  if (process.platform !== 'linux' || process.getuid?.() !== 0) return 'network namespaces need root on Linux'
  if (!ALL_USERS.test(readFileSync('/proc/self/uid_map', 'utf8')))
    return 'this process is root only in its own user namespace, and cannot mount disks'
  const missing = TOOLS.filter((tool) => !tryRunSync(['which', tool]))
  if (missing.length > 0) return `these commands are not installed: ${missing.join(', ')}`
  if (!tryRunSync(['unshare', '--net', 'iptables', '-S']))
    return 'this process is not permitted to create network namespaces'
  return existsSync('/dev/loop-control') ? null : 'there are no loop devices'
}

/** Creates nodes that each have their own network namespace and disk, without starting them. */
export async function createNamespaces(count: number, settings: NodeSettings): Promise<Machines> {
  removeThrottles(isLeftover)
  removeNamespaces(isLeftover)
  // Delete the disk images left behind by runs whose process has died. The log output of those runs is kept.
  unmountImages(isLeftover, { remove: true })
  const run = newRunName()
  const belongs = (name: string): boolean => name.startsWith(`${run}-`)
  const remove = (): void => {
    removeThrottles(belongs)
    removeNamespaces(belongs)
    unmountImages(belongs, { remove: false })
  }
  try {
    const network = await Network.create(run, count)
    const addresses = Array.from({ length: count }, (_, at) => addressOf(network, at + 1))
    const nodes = addresses.map((_, at) => new NamespaceNode(at + 1, { ...settings, addresses }, network))
    const canBeSlow = settings.hasSlowDevices && existsSync('/dev/fuse') && whyNoPython() === null
    for (const { disk } of nodes) await disk.create({ canBeSlow })
    const impossible = { ...without(['power-cut'], whyNoPython()), ...without(DELAYS, whyNoDelays()) }
    return { nodes, impossible, links: (state) => network.links(state), remove }
  } catch (error) {
    remove()
    throw error
  }
}

function addressOf(network: Network, id: number): NodeAddress {
  return { host: network.address(id), port: 9092, peerPort: 9093, httpPort: 8080 }
}
