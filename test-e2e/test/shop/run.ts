// Runs the shop's command as a user does, with --json.
import { spawn, type SpawnOptions } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { onTestFinished } from 'vitest'
import { canStartDatabase } from '../../../examples/shop/src/run/database.ts'

export const HAS_DATABASE = await canStartDatabase()
if (!HAS_DATABASE)
  process.stdout.write(
    'Skipping the tests of the shop, which need PostgreSQL. To get it: apt install postgresql, or start Docker\n',
  )

export interface ShopRun {
  /** The first line with this `event`, once it has been printed. */
  line(event: string): Record<string, unknown> | undefined
  lines(event: string): Record<string, unknown>[]
  /** Signals the whole process group, as a terminal does. */
  signal(name: NodeJS.Signals): void
  readonly exitCode: Promise<number | null>
}

export function runShop([file, ...args]: readonly [string, ...string[]], options: SpawnOptions = {}): ShopRun {
  const child = spawn(file, [...args, '--json'], { ...options, detached: true, stdio: ['ignore', 'pipe', 'inherit'] })
  const lines: Record<string, unknown>[] = []
  createInterface(child.stdout).on('line', (line) => lines.push(JSON.parse(line) as Record<string, unknown>))
  const signal = (name: NodeJS.Signals): void => void process.kill(-(child.pid as number), name)
  onTestFinished(() => {
    if (child.exitCode === null && child.signalCode === null) signal('SIGKILL')
  })
  return {
    line: (event) => lines.find((line) => line['event'] === event),
    lines: (event) => lines.filter((line) => line['event'] === event),
    signal,
    exitCode: once(child, 'close').then(([code]) => code as number | null),
  }
}
