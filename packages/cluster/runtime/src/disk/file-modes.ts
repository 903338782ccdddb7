/** Other local users may not read records and metadata, which would bypass the ACLs. */
export const FILE_MODE = 0o640
export const DIRECTORY_MODE = 0o750
