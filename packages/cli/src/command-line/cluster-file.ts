import type { ResourceKind, RiskType } from '@millrace/operations'
import { type Command, InvalidArgumentError, Option } from 'commander'
import { parseRate } from '../byte-sizes.ts'
import { collect, withCluster } from './options.ts'

const KINDS: readonly ResourceKind[] = ['topics', 'groups', 'users', 'quotas', 'acls', 'schemas', 'connectors']
const RISKS: readonly RiskType[] = ['data-loss', 'routing', 'lockout']

function collectChoices(choices: readonly string[]) {
  return (text: string, before: readonly string[] = []): readonly string[] => {
    const given = text.split(',').map((item) => item.trim())
    if (given.every((item) => choices.includes(item))) return [...before, ...given]
    throw new InvalidArgumentError(`Use ${choices.join(', ')}, separated by commas.`)
  }
}

function withTarget(command: Command): Command {
  return withCluster(command)
    .addOption(
      new Option('--registry <url>', 'schema registry URL (default: schema.registry.url in --command-config)').env(
        'MILLRACE_REGISTRY',
      ),
    )
    .addOption(new Option('--connect <url>', 'URL of the REST API of any connector worker').env('MILLRACE_CONNECT_URL'))
    .option('--skip <kind,...>', `ignore these kinds of resources: ${KINDS.join(', ')}`, collectChoices(KINDS))
}

function withFile(command: Command): Command {
  return withTarget(command)
    .option('--update-secrets', 'also rewrite existing passwords and secrets of connectors, which cannot be compared')
    .option('--rotate-password <user>', 'also rewrite the password of this user; may be repeated', collect)
    .option('--development', 'limit replicas to the number of brokers, and skip what the cluster has no feature for')
}

export function addClusterFile(program: Command): void {
  const load = () => import('../commands/cluster/cluster-file.ts')
  withFile(program.command('plan <file>'))
    .description('compare the cluster with a YAML or JSON file, or a directory of them; exit code 3 if they differ')
    .action(async (file, options) => (await load()).plan(file, options))
  withFile(program.command('apply <file>'))
    .description('show the plan for a file or directory, ask for confirmation, and make the changes')
    .option('-y, --yes', 'do not ask; required without a terminal')
    .option('--allow <risk,...>', `make the changes with these risks: ${RISKS.join(', ')}`, collectChoices(RISKS))
    .option('--throttle <size>', 'limit for copying new replicas, per broker and second, such as 50MB', parseRate)
    .option('--skip-backup', 'delete topics without a final restore point')
    .action(async (file, options) => (await load()).apply(file, options))
  withTarget(program.command('export'))
    .description('print topics, ACLs, users, quotas, group settings, schemas and connectors as a file for apply')
    .option('--prefix <prefix>', 'export only the names with this prefix; may be repeated', collect)
    .option('-o, --output <file>', 'output file (default: standard output)')
    .option('--json-schema', 'print the JSON Schema of the file format instead, for editors')
    .action(async (options) => (await load()).exportFile(options))
}
