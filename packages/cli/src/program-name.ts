const COMMANDS =
  /\bmillrace (?=(?:server|dev|demo|console|topic|produce|consume|query|group|erase|transaction|health|config|doctor|debug|completion|changes|log|backup|restore|dead-letters|scheduled|scheduler|migrate|cluster|disk|quorum|chaos|connect|connector|registry|schema|streams|user|security|acl|quota|plan|apply|export)\b)/g

/**
 * Rewrites the `millrace` commands in a message as npm scripts if this program was started through npm in a source
 * checkout. Users can then copy and run the suggested commands.
 */
export function withProgramName(text: string): string {
  if (process.env['npm_package_name'] !== 'millrace') return text
  return (startsByNpm() ? text.replaceAll('millrace dev', 'npm start') : text).replaceAll(
    COMMANDS,
    'npm run -s millrace -- ',
  )
}

/** Whether the program was started by `npm start`, which needs `--` before any options. */
export function startsByNpm(): boolean {
  return process.env['npm_package_name'] === 'millrace' && process.env['npm_lifecycle_event'] === 'start'
}
