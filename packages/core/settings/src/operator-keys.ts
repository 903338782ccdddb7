import { LOG_LEVELS, parseLogLevel } from './log-levels.ts'
import { boolean, text, type Declared, type ValueRule } from './value-rules.ts'

const logLevel: ValueRule = {
  type: 'string',
  problem: (value) => (parseLogLevel(value) === null ? `must be one of ${LOG_LEVELS.join(', ')}` : null),
}

/** The broker settings for logs, displayed names and guards. */
export const OPERATOR_KEYS: Readonly<Record<string, Declared>> = {
  'auto.create.cluster.enable': [
    boolean,
    'true',
    'Whether controllers whose directories are all empty create a new cluster. Set it to false after the first start, so that a node without its disk exits instead.',
  ],
  'cluster.name': [
    text,
    null,
    'A readable name for the cluster, which the console and the commands show. The cluster ID remains its identity.',
    'dynamic',
  ],
  'console.allow.http': [
    boolean,
    'false',
    'Lets the console, the schema registry and http.listener accept passwords and tokens from other machines without TLS, as behind a proxy that terminates HTTPS.',
  ],
  'console.listener': [
    text,
    null,
    'The address (host:port) of the web console. Disabled by default. It uses the security protocol of http.listener: users authenticate with their credentials for that listener and are authorized by ACLs. Without authentication, the console is read-only and open to anyone who can reach it.',
  ],
  'log.level': [
    logLevel,
    'info',
    'The lowest level of the messages that the node logs: debug, info, warn, error or off. To change it while the node runs, use millrace log level.',
  ],
  'strict.guards.enable': [
    boolean,
    'true',
    'Has no effect: a node always refuses an action that would lose data.',
    'dynamic',
  ],
}
