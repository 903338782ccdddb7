import type { Clock, LogFields, Logger } from '@millrace/base'
import { LOG_LEVELS, type LoggerName, type LogLevel, parseLogLevel } from '@millrace/settings'
import type { NodeConfig } from '../node-config.ts'
import { shareableFields, withoutUrls } from './shareable-fields.ts'

type LineLevel = Exclude<LogLevel, 'off'>

/**
 * How many characters of recent log lines a node keeps. Debug lines have a separate limit, so that they cannot evict
 * warnings.
 */
const KEPT_CHARACTERS = { debug: 256 * 1024, others: 512 * 1024 }

export interface NodeLogDeps {
  /** The logger that receives the lines after level filtering. It should not filter them again. */
  readonly output: Logger
  readonly clock: Pick<Clock, 'wallMs'>
  readonly config: Pick<NodeConfig, 'nodeId' | 'properties'>
}

/** Manages a node's log levels, and keeps a redacted copy of recent lines for debug bundles. */
export class NodeLog {
  private readonly deps: NodeLogDeps
  private readonly configured: LogLevel
  private readonly levels = new Map<LoggerName, LogLevel>()
  private readonly debugLines = new RecentLines(KEPT_CHARACTERS.debug)
  private readonly otherLines = new RecentLines(KEPT_CHARACTERS.others)

  constructor(deps: NodeLogDeps, defaultLevel: LogLevel = 'info') {
    this.deps = deps
    this.configured = parseLogLevel(deps.config.properties.get('log.level') ?? '') ?? defaultLevel
  }

  level(name: LoggerName): LogLevel {
    if (this.levels.size === 0) return this.configured
    return this.levels.get(name) ?? this.levels.get('root') ?? this.configured
  }

  /** Sets a logger's level. Null resets `root` to `log.level`, and makes any other logger inherit from `root`. */
  setLevel(name: LoggerName, level: LogLevel | null): void {
    const from = this.level(name)
    if (level === null) this.levels.delete(name)
    else this.levels.set(name, level)
    const to = this.level(name)
    if (to !== from) this.unfiltered().info({ logger: name, from, to }, 'a log level was changed')
  }

  /** Returns a logger that follows the current level of `name`. */
  logger(name: LoggerName): Logger {
    return this.createLogger(name, this.deps.output.child({ node: this.deps.config.nodeId }), {})
  }

  /** Returns a logger that ignores the levels, for lines that an operator has asked for. */
  unfiltered(): Logger {
    return this.createLogger(null, this.deps.output.child({ node: this.deps.config.nodeId }), {})
  }

  /** Returns the recent lines as JSON. Lines at `info` and above are included even if the log level suppressed them. */
  recent(): { readonly lines: readonly string[]; readonly debugLines: readonly string[]; readonly dropped: number } {
    const { otherLines, debugLines } = this
    return { lines: otherLines.all(), debugLines: debugLines.all(), dropped: otherLines.dropped + debugLines.dropped }
  }

  private createLogger(name: LoggerName | null, output: Logger, bound: LogFields): Logger {
    const writer = (level: LineLevel) => (fields: LogFields, event: string) => {
      const isEnabled = name === null || LOG_LEVELS.indexOf(level) >= LOG_LEVELS.indexOf(this.level(name))
      if (isEnabled) output[level](fields, event)
      else if (level === 'debug') return
      const time = new Date(this.deps.clock.wallMs()).toJSON()
      const shared = shareableFields({ ...bound, ...fields }, name)
      const line = JSON.stringify({ level, time, ...shared, event: withoutUrls(event) })
      const kept = level === 'debug' ? this.debugLines : this.otherLines
      kept.add(line)
    }
    return {
      debug: writer('debug'),
      info: writer('info'),
      warn: writer('warn'),
      error: writer('error'),
      child: (fields) => this.createLogger(name, output.child(fields), { ...bound, ...fields }),
    }
  }
}

/** Keeps the newest lines, up to a total length. */
class RecentLines {
  dropped = 0
  private readonly lines: string[] = []
  private freeCharacters: number

  constructor(maxCharacters: number) {
    this.freeCharacters = maxCharacters
  }

  add(line: string): void {
    this.lines.push(line)
    this.freeCharacters -= line.length
    for (; this.freeCharacters < 0; this.dropped++) this.freeCharacters += (this.lines.shift() as string).length
  }

  all(): readonly string[] {
    return [...this.lines]
  }
}
