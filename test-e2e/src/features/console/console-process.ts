import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '@millrace/testing'
import { KillableProcess } from '@millrace/chaos/process'
import { END_WITH_PARENT, MAIN } from '../../harness/cluster/node-program.ts'
import { PageClient } from './page-client.ts'

const START_MS = 120_000

/** A standalone `millrace console` process. */
export class ConsoleProcess extends KillableProcess {
  readonly url: string
  private readonly logFile: string

  private constructor(port: number, directory: string) {
    super()
    this.url = `http://127.0.0.1:${port}`
    this.logFile = join(directory, 'console.log')
  }

  /** Starts the console, and waits until it has read the cluster's state once. It logs to `directory`. */
  static async start(bootstrap: readonly string[], directory: string): Promise<ConsoleProcess> {
    const [port = 0] = await freePorts(1)
    const console = new ConsoleProcess(port, directory)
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
