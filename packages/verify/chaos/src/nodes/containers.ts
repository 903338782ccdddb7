// Each node has two containers. One holds the network (address, ports and firewall rules) for the whole run. The other
// runs Millrace in that network, and can be killed.
import { MillraceError } from '@millrace/base'
import { freePorts } from '@millrace/testing'
import { spawnSync } from 'node:child_process'
import { hostname } from 'node:os'
import { basename } from 'node:path'
import { ContainerNetwork } from '../faults/container-network.ts'
import type { Preload } from '../faults/preloads.ts'
import { run, tryRunSync } from './commands.ts'
import { type Machines, without } from './machines.ts'
import { type ClusterSettings, type NodeSettings, ProcessNode } from './process-node.ts'
import type { NodeAddress } from './properties.ts'
import { isLeftover, newRunName } from './run-name.ts'

const DATA = '/var/lib/millrace'
const CONFIG = '/etc/millrace'
/** The label includes the host name, because several machines may share a container engine. */
const LABEL = `millrace.chaos=${hostname()}`

const IN_VOLUME = 'the files are in a volume of the container engine'
const IMPOSSIBLE = without(['full-disk', 'hanging-disk', 'power-cut', 'damaged-files', 'bit-rot'], IN_VOLUME)

function docker(...args: readonly string[]): Promise<string> {
  return run(['docker', ...args])
}

function named(name: string): readonly string[] {
  return ['--name', name, '--label', LABEL, '--no-healthcheck']
}

class ContainerNode extends ProcessNode {
  private readonly name: string
  private readonly image: string

  constructor(id: number, settings: ClusterSettings, { run, image }: Names) {
    super(id, settings)
    this.name = `${run}-n${id}`
    this.image = image
  }

  /** Creates the container, but does not start it. */
  async create(): Promise<void> {
    await docker('volume', 'create', '--label', LABEL, this.name)
    const attachArgs = ['--network', `container:${this.name}-network`, '--volume', `${this.name}:${DATA}`]
    const env = ['--env', `NODE_OPTIONS=${this.nodeOptions()}`]
    await docker('create', ...named(this.name), ...env, ...attachArgs, this.image)
    const preloads = [this.clock, this.syncs].flatMap(({ module, file }) => [module, file])
    for (const file of [this.configFile, ...preloads]) await this.copy(file)
  }

  override async wipe(): Promise<void> {
    const command = ['--entrypoint', 'sh', this.image, '-c', `rm -rf ${DATA}/*`]
    await docker('run', '--rm', '--volume', `${this.name}:${DATA}`, ...command)
  }

  override damage(): Promise<readonly string[]> {
    return Promise.reject(new MillraceError('CONFIG_INVALID', `Files cannot be damaged: ${IN_VOLUME}.`))
  }

  protected override async adjust(preload: Preload, ms: number): Promise<void> {
    await super.adjust(preload, ms)
    await this.copy(preload.file)
  }

  protected override command(): readonly string[] {
    return ['docker', 'start', '--attach', this.name]
  }

  protected override async signal(signal: NodeJS.Signals): Promise<void> {
    await docker('kill', '--signal', signal, this.name).catch(async (error: unknown) => {
      // Ignore the error if the container has already exited.
      const state = await docker('inspect', '--format', '{{.State.Running}}', this.name)
      if (state.trim() === 'true') throw error
    })
  }

  /**
   * Checks over HTTP whether the node is up. A TCP connection would prove nothing, because Docker accepts connections
   * to a published port even if nothing listens in the container.
   */
  protected override accepts(): Promise<boolean> {
    return fetch(`http://${this.address.host}:${this.address.httpPort}/livez`).then(
      ({ ok }) => ok,
      () => false,
    )
  }

  private async copy(file: string): Promise<void> {
    await docker('cp', file, `${this.name}:${CONFIG}/${basename(file)}`)
  }
}

interface Names {
  readonly run: string
  readonly image: string
}

/** Why this machine cannot run containers; null if it can. */
export function whyNoContainers(image: string): string | null {
  if (!tryRunSync(['docker', 'info'])) return 'no container engine answers the command `docker info`'
  return tryRunSync(['docker', 'image', 'inspect', image]) ? null : `there is no image ${image}`
}

/** Creates the containers for the nodes, without starting Millrace. */
export async function createContainers(count: number, settings: NodeSettings, image: string): Promise<Machines> {
  removeContainers(isLeftover)
  const names = { run: newRunName(), image }
  const remove = (): void => removeContainers((name) => name.startsWith(`${names.run}-`))
  try {
    await docker('network', 'create', '--label', LABEL, `${names.run}-network`)
    const ports = await freePorts(count * 2)
    const owners: string[] = []
    for (let id = 1; id <= count; id++) owners.push(await createOwner(id, names, ports.slice(id * 2 - 2, id * 2)))
    const addresses = owners.map((address, at): NodeAddress => {
      const [port = 0, httpPort = 0] = ports.slice(at * 2)
      return { host: '127.0.0.1', peerHost: address, port, peerPort: 9093, httpPort }
    })
    const overrides = [`log.dirs=${DATA}/data`, ...settings.overrides]
    const inside = { ...settings, addresses, overrides, seenDirectory: CONFIG }
    const nodes = addresses.map((_, at) => new ContainerNode(at + 1, inside, names))
    for (const node of nodes) await node.create()
    const network = new ContainerNetwork(new Map(nodes.map(({ id }) => [id, `${names.run}-n${id}-network`])))
    const impossible = { ...IMPOSSIBLE, ...(await network.impossible()) }
    return { nodes, remove, impossible, links: (state) => network.links(state) }
  } catch (error) {
    remove()
    throw error
  }
}

/** Starts the container that owns the network of a node, and resolves with its address. */
async function createOwner(id: number, { run, image }: Names, ports: readonly number[]): Promise<string> {
  const name = `${run}-n${id}-network`
  const published = ports.flatMap((port) => ['--publish', `127.0.0.1:${port}:${port}`])
  const sleeping = ['--entrypoint', 'sleep', image, 'infinity']
  await docker('run', '--detach', ...named(name), '--network', `${run}-network`, ...published, ...sleeping)
  return (await docker('inspect', '--format', '{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}', name)).trim()
}

/** Removes the containers, networks and volumes whose name satisfies `chosen`. */
function removeContainers(chosen: (name: string) => boolean): void {
  const kinds = [
    { list: ['ps', '--all', '--format', '{{.Names}}'], remove: ['rm', '--force'] },
    { list: ['network', 'ls', '--format', '{{.Name}}'], remove: ['network', 'rm'] },
    { list: ['volume', 'ls', '--format', '{{.Name}}'], remove: ['volume', 'rm'] },
  ]
  for (const { list, remove } of kinds) {
    const { stdout } = spawnSync('docker', [...list, '--filter', `label=${LABEL}`], { encoding: 'utf8' })
    const names = stdout.split('\n').filter(chosen)
    if (names.length > 0) tryRunSync(['docker', ...remove, ...names])
  }
}
