import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { text } from 'node:stream/consumers'

export interface ModelDisk extends AsyncDisposable {
  readonly directory: string
}

/**
 * Mounts an empty file system on a simulated disk, given the arguments of model-disk.sh. It is removed on disposal or
 * when this process exits.
 */
export async function mountModelDisk(args: readonly string[]): Promise<ModelDisk> {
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
