export { parseProperties, type Property } from '@millrace/base'

/** A configuration problem and its line number, which is 0 for a missing setting. */
export interface ConfigProblem {
  readonly line: number
  readonly key: string
  readonly message: string
  /** The origin of the setting, if it is set. */
  readonly origin?: string | undefined
}
