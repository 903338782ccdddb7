// Points packed manifests and READMEs to the repository. Its URL comes from the environment of a GitHub workflow, so a
// fork's packages point to the fork, and packages that are built elsewhere point nowhere.
import { posix } from 'node:path'

function repositoryUrl({ GITHUB_SERVER_URL: server, GITHUB_REPOSITORY: name }: NodeJS.ProcessEnv): string | null {
  return server && name ? `${server}/${name}` : null
}

/** The fields for the manifest of the package in `directory`. npm accepts provenance only with `repository`. */
export function repositoryFields(directory: string, env = process.env): object {
  const url = repositoryUrl(env)
  if (url === null) return {}
  return {
    repository: { type: 'git', url: `git+${url}.git`, directory },
    homepage: `${url}#readme`,
    bugs: { url: `${url}/issues` },
  }
}

/** Turns the relative links of the README in `directory` into URLs of the built commit, or else into plain paths. */
export function withoutRelativeLinks(readme: string, directory: string, env = process.env): string {
  const url = repositoryUrl(env)
  return readme.replaceAll(/\[([^[\]]+)\]\(([^)#:]+)(#[^)]*)?\)/g, (_, text: string, link: string, anchor?: string) => {
    const path = posix.join(directory, link)
    if (url === null) return `${text} (\`${path}\` in the repository)`
    return `[${text}](${url}/blob/${env['GITHUB_SHA'] ?? 'HEAD'}/${path}${anchor ?? ''})`
  })
}
