// A node with probe.mjs in it.
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { MILLRACE } from '../../harness/cluster/node-program.ts'
import type { NodeProcess } from '../../harness/cluster/process-cluster.ts'

/** What a node has used during a step. */
export interface Usage {
  /** The CPU time of all threads. */
  readonly cpuMs: number
  /** The most CPU time that the main thread used between two runs of a timer of 5 ms. */
  readonly stallMs: number
  /** The longest time between two runs, which is meaningful only on a quiet machine. */
  readonly stallWallMs: number
  /** By the name of a file or directory in the log directory. */
  readonly readBytes: Readonly<Record<string, number>>
  /** At the end of the step. */
  readonly residentBytes: number
  /** Since the start of the process. */
  readonly peakBytes: number
}

export class ProbedNode {
  readonly process: NodeProcess
  private readonly reportFile: string
  private seenErrors: number

  /** `main` is the entry file of a command line. */
  constructor(node: NodeProcess, main: string) {
    this.process = node
    this.reportFile = `${node.logFile}.usage`
    this.seenErrors = node.errors().length
    const query = new URLSearchParams({ data: node.data, report: this.reportFile })
    const probe = new URL(`probe.mjs?${query.toString()}`, import.meta.url).href
    node.program = {
      ...MILLRACE,
      command: (configFile) => [process.execPath, '--import', probe, main, 'server', '--config', configFile],
    }
  }

  /** What was used since the last call; null if the node was killed before it could report. */
  async usage(): Promise<Usage | null> {
    if (this.process.running) process.kill(this.process.pid, 'SIGUSR2')
    while (this.process.running && !this.report.endsWith('\n')) await sleep(5)
    const [line = ''] = this.report.split('\n')
    rmSync(this.reportFile, { force: true })
    return line === '' ? null : (JSON.parse(line) as Usage)
  }

  /** The error that the node exited with since the last call; null if there is none. */
  crash(): string | null {
    const errors = this.process.errors().slice(this.seenErrors)
    this.seenErrors += errors.length
    return /^(?:\w*Error\b|FATAL ERROR).*/m.exec(errors)?.[0] ?? errors.split('\n').find(Boolean) ?? null
  }

  private get report(): string {
    return existsSync(this.reportFile) ? readFileSync(this.reportFile, 'utf8') : ''
  }
}
