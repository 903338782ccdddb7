import { expect, it } from 'vitest'
import { repositoryFields, withoutRelativeLinks } from '../../../scripts/repository.ts'

const WORKFLOW = { GITHUB_SERVER_URL: 'https://git.example', GITHUB_REPOSITORY: 'owner/name', GITHUB_SHA: 'abc' }
const UNCHANGED = '[below](#options), [Node](https://nodejs.org)'
const README = `[guide](../../docs/guide.md#install), ${UNCHANGED}`

it('points a package to the repository and the commit of the workflow', () => {
  expect(withoutRelativeLinks(README, 'packages/cli', WORKFLOW)).toBe(
    `[guide](https://git.example/owner/name/blob/abc/docs/guide.md#install), ${UNCHANGED}`,
  )
  expect(repositoryFields('packages/cli', WORKFLOW)).toMatchObject({
    repository: { url: 'git+https://git.example/owner/name.git', directory: 'packages/cli' },
  })
})

it('invents no URL outside a workflow', () => {
  expect(withoutRelativeLinks(README, 'packages/cli', {})).toBe(
    `guide (\`docs/guide.md\` in the repository), ${UNCHANGED}`,
  )
  expect(repositoryFields('packages/cli', {})).toEqual({})
})
