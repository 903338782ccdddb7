// A node that is instrumented with probe.mjs.
import { existsSync, readFileSync, rmSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import type { ProcessNode } from '@millrace/chaos'
import { millraceFrom } from '../../harness/cluster/node-program.ts'

/** A node's resource usage during a step. */
export interface Usage {
  /** The CPU time of all threads. */
  readonly cpuMs: number
  /** The most CPU time that the main thread used between two ticks of a 5 ms timer. */
  readonly stallMs: number
  /** The longest wall time between two timer ticks. Meaningful only on an otherwise idle machine. */
  readonly stallWallMs: number
  /** The bytes read, by top-level entry of the log directory. */
  readonly readBytes: Readonly<Record<string, number>>
  /** The resident memory at the end of the step. */
  readonly residentBytes: number
  /** The peak memory since the process started. */
  readonly peakBytes: number
}

export class ProbedNode {
  readonly process: ProcessNode
  private readonly reportFile: string
  private seenErrors: number

  /** `main` is the entry file of the CLI that runs the node. */
  constructor(node: ProcessNode, main: string) {
    this.process = node
    this.reportFile = `${node.logFile}.usage`
    this.seenErrors = node.errors().length
    const query = new URLSearchParams({ data: node.data, report: this.reportFile })
    const probe = new URL(`probe.mjs?${query.toString()}`, import.meta.url).href
    node.program = millraceFrom(main, '--import', probe)
  }

  /** Returns the usage since the last call, or null if the node was killed before it could report. */
  async usage(): Promise<Usage | null> {
    if (this.process.running) process.kill(this.process.pid, 'SIGUSR2')
    while (this.process.running && !this.report.endsWith('\n')) await sleep(5)
    const [line = ''] = this.report.split('\n')
    rmSync(this.reportFile, { force: true })
    return line === '' ? null : (JSON.parse(line) as Usage)
  }

  /** Returns the crash message that the node has printed since the last call, or null if it has printed no error. */
  crash(): string | null {
    const errors = this.process.errors().slice(this.seenErrors)
    this.seenErrors += errors.length
    return /^(?:\w*Error\b|FATAL ERROR).*/m.exec(errors)?.[0] ?? errors.split('\n').find(Boolean) ?? null
  }

  private get report(): string {
    return existsSync(this.reportFile) ? readFileSync(this.reportFile, 'utf8') : ''
  }
}
