/** An error response, with the error codes of Confluent's registry. */
export class RestError extends Error {
  override readonly name = 'RestError'
  readonly errorCode: number
  readonly status: number

  constructor(errorCode: number, status: number, message: string) {
    super(message)
    this.errorCode = errorCode
    this.status = status
  }
}

function missing(errorCode: number, message: string): RestError {
  return new RestError(errorCode, 404, message)
}

function unprocessable(errorCode: number, message: string): RestError {
  return new RestError(errorCode, 422, message)
}

const PERMANENT = 'Add permanent=true to delete it permanently.'
const SOFT_FIRST = 'is still in use. Delete it without permanent=true first.'

export const restErrors = {
  noSubject: (subject: string) => missing(40401, `Subject '${subject}' not found.`),
  noContext: (context: string) => missing(40401, `Context '${context}' not found.`),
  noVersion: (version: number | 'latest') => missing(40402, `Version ${version} not found.`),
  noSchema: (id?: number | string) => missing(40403, id === undefined ? 'Schema not found' : `Schema ${id} not found`),
  notCopied: (problem: string) =>
    new RestError(
      50003,
      503,
      `${problem}, but it may still be copied from the source cluster. See millrace migrate status.`,
    ),
  subjectDeleted: (subject: string) => missing(40404, `Subject '${subject}' is already deleted. ${PERMANENT}`),
  subjectNotDeleted: (subject: string) => missing(40405, `Subject '${subject}' ${SOFT_FIRST}`),
  versionDeleted: (subject: string, version: number) =>
    missing(40406, `Subject '${subject}' version ${version} is already deleted. ${PERMANENT}`),
  versionNotDeleted: (subject: string, version: number) =>
    missing(40407, `Subject '${subject}' version ${version} ${SOFT_FIRST}`),
  noConfig: (subject: string) => missing(40408, `Subject '${subject}' has no compatibility level of its own.`),
  noMode: (subject: string) => missing(40409, `Subject '${subject}' has no mode of its own.`),
  incompatible: (message: string) => new RestError(409, 409, message),
  invalidSchema: (message: string) => unprocessable(42201, message),
  invalidVersion: (version: string) =>
    unprocessable(42202, `The version '${version}' is neither a number between 1 and 2147483647 nor "latest".`),
  invalidLevel: (message: string) => unprocessable(42203, message),
  invalidMode: (message: string) => unprocessable(42204, message),
  notPermitted: (message: string) => unprocessable(42205, message),
  referenced: (subject: string, version: number, by: readonly number[]) =>
    unprocessable(
      42206,
      `Version ${version} of subject '${subject}' is referenced by the schemas with the ids ${by.slice(0, 20).join(', ')}. Delete these first.`,
    ),
  invalidSubject: (message: string) => unprocessable(42208, message),
  tooLarge: (message: string) => unprocessable(42209, message),
  invalidRules: (message: string) => unprocessable(42210, message),
  brokenSchema: (id: number, { offset, reason }: { readonly offset: number; readonly reason: string }) =>
    new RestError(50001, 500, `Schema ${id} can't be used because of its record at offset ${offset}: ${reason}.`),
  contextNotEmpty: (context: string) =>
    unprocessable(42211, `Context '${context}' still has subjects. Delete them permanently first.`),
}
