// Adds repository links to packed manifests and READMEs. The URL comes from the GitHub workflow's environment, so a
// fork's packages link to the fork, and packages built elsewhere have no links.
import { posix } from 'node:path'

function repositoryUrl({ GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: name }: NodeJS.ProcessEnv): string | null {
  return server && name ? `${server}/${name}` : null
}

/**
 * Returns the repository links for the manifest of the package in `directory`. npm requires the `repository` field to
 * publish with provenance.
 */
export function repositoryFields(directory: string, env = process.env): object {
  const url = repositoryUrl(env)
  if (url === null) return {}
  return {
    repository: { type: 'git', url: `git+${url}.git`, directory },
    homepage: `${url}#readme`,
    bugs: { url: `${url}/issues` },
  }
}

/** Rewrites a README's relative links as URLs of the built commit, or as plain paths if the repository is unknown. */
export function withoutRelativeLinks(readme: string, directory: string, env = process.env): string {
  const url = repositoryUrl(env)
  return readme.replaceAll(/\[([^[\]]+)\]\(([^)#:]+)(#[^)]*)?\)/g, (_, text: string, link: string, anchor?: string) => {
    const path = posix.join(directory, link)
    if (url === null) return `${text} (\`${path}\` in the repository)`
    return `[${text}](${url}/blob/${env['GITHUB_SHA'] ?? 'HEAD'}/${path}${anchor ?? ''})`
  })
}
