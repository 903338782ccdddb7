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

/** The first has the baseline rates of a gp3 volume on AWS. */
export const DISKS: readonly DiskModel[] = [
  { name: 'cloud', iops: 3000, mebibytesPerSecond: 125, latencyMs: 1 },
  { name: 'fast', iops: 12_000, mebibytesPerSecond: 500, latencyMs: 1 },
  { name: '5ms', iops: 3000, mebibytesPerSecond: 125, latencyMs: 5 },
]

export interface ModelDisk extends AsyncDisposable {
  readonly directory: string
}

/** Mounts an empty file system on a model of a disk. It is removed on disposal, or when this process ends. */
export async function mountModelDisk(model: DiskModel, mebibytes: number): Promise<ModelDisk> {
  const args = [Math.ceil(mebibytes), model.iops, model.mebibytesPerSecond, model.latencyMs * 1000].map(String)
  // Ctrl-C must not reach the model while a file system is mounted on it.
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
