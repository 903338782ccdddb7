import { LOG_LEVELS, parseLogLevel } from './log-levels.ts'
import { type Declared, text, type ValueRule } from './value-rules.ts'

const logLevel: ValueRule = {
  type: 'string',
  problem: (value) => (parseLogLevel(value) === null ? `must be one of ${LOG_LEVELS.join(', ')}` : null),
}

/** The broker settings that affect only logs and displayed names. */
export const OPERATOR_KEYS: Readonly<Record<string, Declared>> = {
  'cluster.name': [
    text,
    null,
    'A readable name for the cluster, which the console and the commands show. The cluster ID remains its identity.',
    'dynamic',
  ],
  'log.level': [
    logLevel,
    'info',
    'The lowest level of the messages that the node logs: debug, info, warn, error or off. To change it while the node runs, use millrace log level.',
  ],
}
