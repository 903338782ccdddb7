import type { Command } from 'commander'
import { collect, withCluster } from './options.ts'

export function addStreams(program: Command): void {
  const streams = program
    .command('streams')
    .description('check a new version of a stream application before it is deployed')
  withCluster(streams.command('check <file>'))
    .description('say whether a program could go on with the state that its application has; exit code 1 if not')
    .option('--drop-state <step>', 'a step whose state is no longer needed, as in dropState; may be repeated', collect)
    .addHelpText('after', HELP)
    .action(async (file, options) => (await import('../commands/streams-check.ts')).checkStreams(file, options))
}

const HELP = `
The file is a module that exports the application and does not run it when it is imported,
or a .json file with the result of app.describe('json'). Nothing in the cluster is changed.

  millrace streams check src/app.ts --drop-state old-totals`
