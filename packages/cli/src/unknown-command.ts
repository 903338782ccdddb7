import { nearestName } from '@millrace/base'
import type { Command } from 'commander'

/** Maps command names that users often try to their Millrace equivalents. */
const OTHER_NAMES: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  millrace: {
    start: 'dev',
    run: 'server',
    send: 'produce',
    write: 'produce',
    read: 'consume',
    sql: 'query',
    select: 'query',
    status: 'health',
    list: 'topic list',
    create: 'topic create',
    describe: 'topic describe',
    lag: 'group lag',
  },
  topic: {
    ls: 'list',
    add: 'create',
    new: 'create',
    show: 'describe',
    info: 'describe',
    set: 'alter',
    config: 'alter',
    update: 'alter',
    move: 'reassign',
    rm: 'delete',
    remove: 'delete',
  },
  group: {
    ls: 'list',
    show: 'describe',
    info: 'describe',
    offsets: 'describe',
    reset: 'reset-offsets',
    seek: 'reset-offsets',
    rm: 'delete',
    remove: 'delete',
  },
  connector: {
    ls: 'list',
    add: 'create',
    new: 'create',
    show: 'status',
    describe: 'status',
    start: 'resume',
    rm: 'delete',
    remove: 'delete',
  },
  schema: {
    ls: 'list',
    get: 'show',
    describe: 'show',
    add: 'register',
    create: 'register',
    test: 'check',
    validate: 'check',
    generate: 'types',
    rm: 'delete',
    remove: 'delete',
  },
}

/**
 * Suggests the right command for an unknown one. Commander's own suggestions go by spelling alone, and would offer
 * `group delete` for `group reset`.
 */
export function explainUnknownCommands(command: Command): void {
  command.on('command:*', ([name = '']: readonly string[]) => {
    const others = OTHER_NAMES[command.name()] ?? {}
    const known = command.commands.map((subcommand) => subcommand.name())
    const meant = Object.hasOwn(others, name) ? others[name] : nearestName(name, known)
    const path = command.parent === null ? command.name() : `${command.parent.name()} ${command.name()}`
    const hint = meant === null ? `The commands are ${known.join(', ')}.` : `Did you mean "${path} ${meant}"?`
    command.error(`error: unknown command '${name}'\n${hint}`, { code: 'commander.unknownCommand' })
  })
}
