import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

export interface DiskModel {
  readonly name: string
  readonly iops: number
  readonly mebibytesPerSecond: number
  readonly latencyMs: number
}

/** The simulated disks. The first has the baseline performance of an AWS gp3 volume. */
export const DISKS: readonly DiskModel[] = [
  { name: 'cloud', iops: 3000, mebibytesPerSecond: 125, latencyMs: 1 },
  { name: 'fast', iops: 12_000, mebibytesPerSecond: 500, latencyMs: 1 },
  { name: '5ms', iops: 3000, mebibytesPerSecond: 125, latencyMs: 5 },
]

export interface ModelDisk extends AsyncDisposable {
  readonly directory: string
}

/** Mounts an empty file system on a simulated disk. It is removed on disposal or when this process exits. */
export async function mountModelDisk(model: DiskModel, mebibytes: number): Promise<ModelDisk> {
  const args = [Math.ceil(mebibytes), model.iops, model.mebibytesPerSecond, model.latencyMs * 1000].map(String)
  // Detach the script, so that Ctrl-C cannot kill the simulated disk while it is mounted.
  const script = spawn('bash', [join(import.meta.dirname, 'model-disk.sh'), ...args], { detached: true })
  const [errors, exited] = [text(script.stderr), once(script, 'exit')]
  const remove = async (): Promise<void> => {
    script.stdin.end()
    await exited
  }
  for await (const directory of createInterface(script.stdout)) return { directory, [Symbol.asyncDispose]: remove }
  throw new Error(
    `cannot mount the disk model, which needs root, gcc, pkg-config, libfuse3-dev and e2fsprogs: ${await errors}`,
  )
}
