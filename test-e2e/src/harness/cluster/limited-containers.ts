// Three nodes in containers with little memory and small disks. The disks are in memory and count toward the memory
// limit.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { freePorts } from '@millrace/testing'

export const MEMORY_BYTES: number = 512 * 2 ** 20
const MIN_FREE_BYTES = 8 * 2 ** 20
const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
const IMAGE = 'millrace:limited'
const DATA = '/var/lib/millrace'
const SETTINGS = [
  'http.listener=:8080',
  'console.listener=:8090',
  `log.dir.min.free.bytes=${MIN_FREE_BYTES}`,
  'journal.file.bytes=1048576',
  'log.retention.check.interval.ms=500',
  'log.segment.delete.delay.ms=100',
  // Use long timeouts, so that a node that is starved of CPU on a busy machine keeps its partitions.
  'broker.session.timeout.ms=60000',
  'replica.lag.time.max.ms=120000',
]

async function docker(...args: string[]): Promise<string> {
  return (await promisify(execFile)('docker', args, { maxBuffer: 2 ** 26 })).stdout.trim()
}

/** One container, with its addresses on this machine. */
export class LimitedNode {
  readonly name: string
  readonly bootstrap: string
  readonly consoleUrl: string
  private readonly httpUrl: string

  constructor(name: string, [kafka, http, console]: readonly number[]) {
    this.name = name
    this.bootstrap = `127.0.0.1:${kafka}`
    this.httpUrl = `http://127.0.0.1:${http}`
    this.consoleUrl = `http://127.0.0.1:${console}`
  }

  /** The status of `/readyz` with its reasons and warnings; 0 if there is no response. */
  async readiness(): Promise<{ readonly status: number; readonly says: readonly string[] }> {
    const answer = await fetch(`${this.httpUrl}/readyz`).catch(() => null)
    if (answer === null) return { status: 0, says: [] }
    const { reasons, warnings } = (await answer.json()) as Record<'reasons' | 'warnings', { reason: string }[]>
    return { status: answer.status, says: [...reasons, ...warnings].map(({ reason }) => reason) }
  }

  async isRunning(): Promise<boolean> {
    return (await docker('inspect', '--format', '{{.State.Running}}', this.name)) === 'true'
  }

  log(): Promise<string> {
    return docker('logs', this.name)
  }

  /** Reads the container's memory limit from the kernel, because a container engine may ignore the option. */
  async memoryLimit(): Promise<number> {
    const script = 'cd /sys/fs/cgroup; cat memory.max 2>/dev/null || cat memory/memory.limit_in_bytes'
    return Number(await docker('exec', this.name, 'sh', '-c', script))
  }

  /** Fills the disk until only half of the node's required free space is left. */
  async fillDisk(): Promise<void> {
    const bytes = `$(($(stat -f -c '%a * %S' ${DATA}) - ${MIN_FREE_BYTES / 2}))`
    await docker('exec', this.name, 'sh', '-c', `head -c ${bytes} /dev/zero >${DATA}/filler`)
  }
}

export interface LimitedContainers extends AsyncDisposable {
  readonly nodes: readonly LimitedNode[]
}

/** Builds the image and starts the containers. Does not wait for their nodes. */
export async function startLimitedContainers(): Promise<LimitedContainers> {
  await docker('build', '--quiet', '--tag', IMAGE, '--file', `${ROOT}deploy/Dockerfile`, ROOT)
  const network = `millrace-limited-${process.pid}`
  const nodes: LimitedNode[] = []
  const remove = async (): Promise<void> => {
    await Promise.allSettled(nodes.map(({ name }) => docker('rm', '--force', '--volumes', name)))
    await docker('network', 'rm', network)
  }
  await docker('network', 'create', network)
  try {
    for (const id of [1, 2, 3]) {
      const ports = await freePorts(3)
      const node = new LimitedNode(`${network}-${id}`, ports)
      nodes.push(node)
      const advertised = `INTERNAL://n${id}:9092,CONTROLLER://n${id}:9093,HOST://${node.bootstrap}`
      const settings = [`node.id=${id}`, `advertised.listeners=${advertised}`, ...SETTINGS]
      await docker(
        ...`run --detach --no-healthcheck --name ${node.name} --network ${network} --network-alias n${id}`.split(' '),
        ...`--memory ${MEMORY_BYTES} --memory-swap ${MEMORY_BYTES} --tmpfs ${DATA}:size=48m,uid=1000`.split(' '),
        ...[19_092, 8080, 8090].flatMap((port, at) => ['--publish', `127.0.0.1:${ports[at]}:${port}`]),
        ...`${IMAGE} server --config /etc/millrace/server.properties`.split(' '),
        ...settings.flatMap((setting) => ['--override', setting]),
      )
    }
  } catch (error) {
    await remove()
    throw error
  }
  return { nodes, [Symbol.asyncDispose]: remove }
}
