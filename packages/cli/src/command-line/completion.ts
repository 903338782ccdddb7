import { Argument, type Command, Option } from 'commander'

const HELP = `
Add the line for your shell to its startup file:

  eval "$(millrace completion bash)"    # ~/.bashrc
  eval "$(millrace completion zsh)"     # ~/.zshrc, after compinit
  millrace completion fish | source     # ~/.config/fish/config.fish`

export function addCompletion(program: Command): void {
  program
    .command('completion')
    .description('print a script that makes the shell complete commands, options, topics and groups')
    .addArgument(new Argument('<shell>', 'the name of the shell').choices(['bash', 'zsh', 'fish']))
    .addOption(new Option('--complete', 'complete the words that follow').hideHelp())
    .allowExcessArguments()
    .addHelpText('after', HELP)
    .action(async (shell, options, command: Command) => {
      const { printCompletions, printScript } = await import('../commands/completion.ts')
      if (options.complete === true) await printCompletions(program, command.args.slice(1))
      else printScript(shell)
    })
}
