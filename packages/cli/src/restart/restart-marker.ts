import { createHash } from 'node:crypto'
import { mkdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { dirname, join } from 'node:path'
import { note } from '../output.ts'

/** An older restart is not resumed, because its nodes probably lack later changes. */
const MAX_AGE_MS = 24 * 3_600_000

/**
 * A file whose modification time is the beginning of an unfinished rolling restart. The progress is not stored,
 * because the nodes' uptimes tell which of them have restarted since.
 */
export class RestartMarker {
  private readonly path: string

  /** `identity` has the values that must be equal for a run to resume an earlier one. */
  constructor(identity: readonly unknown[]) {
    const hash = createHash('sha256').update(JSON.stringify(identity)).digest('hex').slice(0, 16)
    this.path = join(process.env['XDG_STATE_HOME'] || join(homedir(), '.local', 'state'), 'millrace', `restart-${hash}`)
  }

  /** Returns the time at which the unfinished restart began, or null if there is none. */
  read(): number | null {
    try {
      const { mtimeMs } = statSync(this.path)
      return Date.now() - mtimeMs < MAX_AGE_MS ? mtimeMs : null
    } catch {
      return null
    }
  }

  /** Returns what the unfinished restart has written, or an empty string if there is none. */
  text(): string {
    return this.read() === null ? '' : readFileSync(this.path, 'utf8')
  }

  write(text = ''): void {
    try {
      mkdirSync(dirname(this.path), { recursive: true })
      writeFileSync(this.path, text)
    } catch (error) {
      note(`If this restart is interrupted, it cannot be resumed: ${(error as Error).message}`)
    }
  }

  remove(): void {
    if (this.read() !== null) rmSync(this.path, { force: true })
  }
}
