import { COMMIT, VERSION } from '@millrace/base'
import type { Command, OutputConfiguration } from 'commander'
import { commandProcess } from './command-process.ts'
import { failWith } from './failure.ts'
import { withProgramName } from './program-name.ts'
import { explainUnknownCommands } from './unknown-command.ts'
import {
  addServer,
  addDev,
  addConsole,
  addDemo,
  addRegistry,
  addConfig,
  addSecurity,
  addBackup,
  addRestore,
  addChaos,
} from './command-line/nodes.ts'
import { addTopic, addProduce, addConsume } from './command-line/topics.ts'
import { expandPaths, Program } from './command-line/program.ts'
import { addDeadLetters } from './command-line/dead-letters.ts'
import { addScheduled, addScheduler } from './command-line/scheduled.ts'
import { addQuery } from './command-line/query.ts'
import { addGroup, addTransaction, addQuota, addAcl, addUser, addStreams } from './command-line/clients.ts'
import { addCluster, addQuorum, addHealth, addDoctor, addChanges } from './command-line/cluster.ts'
import { addClusterFile } from './command-line/cluster-file.ts'
import { addCompletion } from './command-line/completion.ts'
import { addDebug, addLog } from './command-line/debug.ts'
import { addDisk } from './command-line/disks.ts'
import { addMigrate } from './command-line/migrate.ts'
import { addSchema } from './command-line/schemas.ts'
import { addConnect, addConnector } from './command-line/connectors.ts'
import { addErase } from './command-line/erase.ts'

/**
 * Runs one command. If it fails, the process prints the reason on standard error and exits with code 1, or 2 for
 * invalid arguments.
 */
export async function runCommandLine(argv: readonly string[]): Promise<void> {
  if (argv[2] === '--kafka-tool')
    return (await import('./image/kafka-tools.ts')).runKafkaTool(argv.slice(3)).catch(failWith)
  const program = createProgram()
  // Keep parent commands from consuming a subcommand's options. Otherwise `schema show orders-value --version 2` would
  // print the program's version, and `chaos` would take the options that it shares with `chaos service`.
  if (argv[2] === 'schema' || (argv[2] === 'chaos' && argv[3] === 'service')) program.enablePositionalOptions()
  try {
    await program.parseAsync(withPlainTopic(program, argv))
  } catch (error) {
    failWith(error)
  }
}

/**
 * Builds the program with all its commands and options. The manual's command reference is generated from these
 * definitions.
 */
export function createProgram(): Command {
  const program = new Program('millrace')
    .description('Event streaming platform: an ordered, replicated log that implements the Kafka protocol.')
    .version(`${VERSION} (commit ${COMMIT})`)
    .exitOverride()
    .hook('preAction', (_, command) => expandPaths(command))
    .configureOutput(commanderOutput())
  addServer(program)
  addDev(program)
  addConsole(program)
  addDemo(program)
  addTopic(program)
  addProduce(program)
  addConsume(program)
  addQuery(program)
  addGroup(program)
  addDeadLetters(program)
  addErase(program)
  addScheduled(program)
  addScheduler(program)
  addTransaction(program)
  addQuota(program)
  addClusterFile(program)
  addCluster(program)
  addDisk(program)
  addQuorum(program)
  addAcl(program)
  addHealth(program)
  addConfig(program)
  addUser(program)
  addSecurity(program)
  addDoctor(program)
  addDebug(program)
  addChanges(program)
  addLog(program)
  addBackup(program)
  addRestore(program)
  addMigrate(program)
  addConnect(program)
  addConnector(program)
  addRegistry(program)
  addSchema(program)
  addStreams(program)
  addChaos(program)
  addCompletion(program)
  for (const command of [program, ...program.commands]) if (command.commands.length > 0) explainUnknownCommands(command)
  pointToHelp(program, 'millrace')
  return program
}

/** Where Commander prints help and errors. */
function commanderOutput(): OutputConfiguration {
  const { stdout, stderr } = commandProcess()
  return { writeOut: (text) => void stdout.write(text), writeErr: (text) => void stderr.write(text) }
}

/**
 * Rewrites `--topic orders` to the positional argument `orders`, because users of Kafka's tools type it out of habit.
 */
function withPlainTopic(program: Command, argv: readonly string[]): readonly string[] {
  const command = program.commands.find((candidate) => candidate.name() === argv[2])
  if (command === undefined || !['topic', 'produce', 'consume'].includes(command.name())) return argv
  const options = [command, ...command.commands].flatMap((subcommand) => subcommand.options)
  // Never rewrite the value of another option, such as the text after --value.
  const isValue = (at: number): boolean =>
    options.some(({ required, short, long }) => required && [short, long].includes(argv[at - 1]))
  return argv.flatMap((arg, at) => {
    if (at < 3 || isValue(at)) return arg
    return arg === '--topic' ? [] : arg.replace(/^--topic=/, '')
  })
}

/** Makes each command point to its own --help after a usage error. */
function pointToHelp(command: Command, path: string): void {
  const what = command.commands.length > 0 ? 'commands' : 'options'
  command.showHelpAfterError(withProgramName(`(${path} --help lists the ${what})`))
  for (const subcommand of command.commands) pointToHelp(subcommand, `${path} ${subcommand.name()}`)
}
