import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { freePorts } from '@millrace/testing'
import { KillableProcess } from '../../harness/cluster/killable-process.ts'
import { MAIN } from '../../harness/cluster/node-program.ts'
import { PageClient } from './page-client.ts'

/** Ends the console when this process ends. */
const END_WITH_PARENT = fileURLToPath(new URL('../../harness/cluster/end-with-parent.ts', import.meta.url))
const START_MS = 120_000

/** A console beside a cluster: `millrace console`. */
export class ConsoleProcess extends KillableProcess {
  readonly url: string
  private readonly logFile: string

  private constructor(port: number, folder: string) {
    super()
    this.url = `http://127.0.0.1:${port}`
    this.logFile = join(folder, 'console.log')
  }

  /** Resolves when it has read the cluster once. Its log is in `folder`. */
  static async start(bootstrap: readonly string[], folder: string): Promise<ConsoleProcess> {
    const [port = 0] = await freePorts(1)
    const console = new ConsoleProcess(port, folder)
    const args = ['console', '--bootstrap', bootstrap.join(), '--listener', `127.0.0.1:${port}`]
    console.spawnWithFiles([process.execPath, '--import', END_WITH_PARENT, MAIN, ...args], console.logFile)
    try {
      await new PageClient(console.url).untilRead(START_MS, () => console.running)
    } catch (error) {
      await console.kill()
      throw new Error(`the console did not start; its log:\n${readFileSync(console.logFile, 'utf8')}`, { cause: error })
    }
    return console
  }
}
