import type { Logger } from '@millrace/base'

/** Log levels as Kafka Connect's REST API names them. */
export const LEVELS = ['TRACE', 'DEBUG', 'INFO', 'WARN', 'ERROR', 'FATAL', 'OFF'] as const
export type Level = (typeof LEVELS)[number]

export interface LoggerLevel {
  readonly level: Level
  /** When the level was last changed, or null if it never was. */
  readonly last_modified: number | null
}

const ROOT = 'root'

/**
 * The log levels of a worker, which can be changed through the REST API. A logger inherits the level of its nearest
 * ancestor.
 */
export class LogLevels {
  private readonly levels = new Map<string, LoggerLevel>([[ROOT, { level: 'INFO', last_modified: null }]])

  get all(): Readonly<Record<string, LoggerLevel>> {
    return Object.fromEntries([...this.levels].toSorted(([a], [b]) => (a < b ? -1 : 1)))
  }

  get(name: string): LoggerLevel | null {
    return this.levels.get(name) ?? null
  }

  /** Sets the level of a logger and its descendants, and returns their names. */
  set(name: string, level: Level): readonly string[] {
    const below = [...this.levels.keys()].filter((logger) => name === ROOT || logger.startsWith(`${name}.`))
    const changed = [...new Set([name, ...below])].toSorted()
    for (const logger of changed) this.levels.set(logger, { level, last_modified: Date.now() })
    return changed
  }

  /** Returns a named logger that filters entries by its current level. */
  logger(name: string, to: Logger): Logger {
    if (!this.levels.has(name)) this.levels.set(name, this.nearest(name))
    return leveled(to, (level) => LEVELS.indexOf(level) >= LEVELS.indexOf(this.nearest(name).level))
  }

  private nearest(name: string): LoggerLevel {
    for (let at = name; at !== ''; at = at.slice(0, Math.max(0, at.lastIndexOf('.')))) {
      const known = this.levels.get(at)
      if (known !== undefined) return known
    }
    return this.levels.get(ROOT) as LoggerLevel
  }
}

function leveled(to: Logger, isOn: (level: Level) => boolean): Logger {
  return {
    debug: (fields, event) => void (isOn('DEBUG') && to.debug(fields, event)),
    info: (fields, event) => void (isOn('INFO') && to.info(fields, event)),
    warn: (fields, event) => void (isOn('WARN') && to.warn(fields, event)),
    error: (fields, event) => void (isOn('ERROR') && to.error(fields, event)),
    child: (fields) => leveled(to.child(fields), isOn),
  }
}
