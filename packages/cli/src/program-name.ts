const COMMANDS =
  /\bmillrace (?=(?:server|dev|demo|console|topic|produce|consume|query|group|transaction|health|config|doctor|debug|completion|changes|log|backup|restore|dead-letters|scheduled|scheduler|migrate|cluster|disk|quorum|chaos|connect|connector|registry|schema|streams|user|security|acl|quota|plan|apply|export)\b)/g

/**
 * Replaces `millrace` in commands by the way in which this program was started. In a checkout it is an
 * npm script, and users should be able to copy the commands in messages.
 */
export function withProgramName(text: string): string {
  if (process.env['npm_package_name'] !== 'millrace') return text
  return (startsByNpm() ? text.replaceAll('millrace dev', 'npm start') : text).replaceAll(
    COMMANDS,
    'npm run -s millrace -- ',
  )
}

/** Whether this is `npm start`, where options follow after `--`. */
export function startsByNpm(): boolean {
  return process.env['npm_package_name'] === 'millrace' && process.env['npm_lifecycle_event'] === 'start'
}
