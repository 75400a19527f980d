# Copy this file to .github/workflows/ in the repository of your revisions. docs/reference/ci.md explains the setup.
name: Production change
run-name: ${{ inputs.action }} ${{ inputs.change }} ${{ inputs.title }}

on:
  workflow_dispatch:
    inputs:
      action:
        description: What to do
        type: choice
        options: [apply, approve, run, abandon, undo]
        default: apply
      confirm:
        description: "apply, run, undo: the database's name followed by -PROD-OK"
        type: string
      title:
        description: "apply: a short description; abandon: the reason"
        type: string
      change:
        description: "all but apply: the change's id, such as c0007"
        type: string
      role:
        description: "approve: your role"
        type: choice
        options: [reviewer, operator, incident-owner]
        default: reviewer
      lose:
        description: "undo: the losses that you accept, separated by spaces"
        type: string

permissions:
  contents: read

concurrency:
  group: production-change
  cancel-in-progress: false

jobs:
  change:
    # Records and backups must outlive the job, so it runs on central's server.
    runs-on: [self-hosted, linux]
    environment: production
    timeout-minutes: 360
    defaults:
      run:
        shell: bash
    # Inputs reach the scripts as variables, so the shell never runs their text.
    env:
      REVISIONS: migrations
      TAPLINE_ACTOR: ${{ github.triggering_actor }}
      TAPLINE_JOB: ${{ github.server_url }}/${{ github.repository }}/actions/runs/${{ github.run_id }}
      ACTION: ${{ inputs.action }}
      CONFIRM: ${{ inputs.confirm }}
      TITLE: ${{ inputs.title }}
      CHANGE: ${{ inputs.change }}
      ROLE: ${{ inputs.role }}
      LOSE: ${{ inputs.lose }}
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false

      - name: Check the secret and the inputs
        id: check
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          if [ -z "$DATABASE_URL" ]; then
            echo "::error::Add the secret DATABASE_URL to the environment production."
            exit 2
          fi
          if [[ ! $ACTION:$CHANGE =~ ^(apply:|(approve|run|abandon|undo):c[0-9]+)$ ]]; then
            echo "::error::apply takes no id; the other actions need the id of a change, such as c0007."
            exit 2
          fi

      - name: Apply
        if: inputs.action == 'apply'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          sudo -E tapline-central change apply --revisions "$REVISIONS" \
            ${TITLE:+"--title=$TITLE"} ${CONFIRM:+"--confirm=$CONFIRM"}

      - name: Approve
        if: inputs.action == 'approve'
        run: sudo -E tapline-central change approve --as "$ROLE" "$CHANGE"

      - name: Run
        if: inputs.action == 'run'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: sudo -E tapline-central change run "$CHANGE" --revisions "$REVISIONS" ${CONFIRM:+"--confirm=$CONFIRM"}

      - name: Abandon
        if: inputs.action == 'abandon'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: sudo -E tapline-central change abandon "$CHANGE" "--reason=${TITLE:-no reason given}"

      - name: Undo
        if: inputs.action == 'undo'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          read -ra losses <<< "$LOSE"
          sudo -E tapline-central change undo "$CHANGE" --revisions "$REVISIONS" \
            "${losses[@]/#/--lose=}" ${CONFIRM:+"--confirm=$CONFIRM"}

      - name: Collect the evidence
        if: always() && steps.check.outcome == 'success'
        env:
          DATABASE_URL: ${{ secrets.DATABASE_URL }}
        run: |
          mkdir -p "$RUNNER_TEMP/evidence"
          cd "$RUNNER_TEMP/evidence"
          report() { sudo -E tapline-central change report ${CHANGE:+"$CHANGE"} "$@"; }
          sudo -E tapline-central audit verify | tee audit.txt
          report --html > report.html
          report --json > events.json
          report >> "$GITHUB_STEP_SUMMARY"

      - uses: actions/upload-artifact@v6
        if: always() && steps.check.outcome == 'success'
        with:
          name: change-evidence-${{ github.run_attempt }}
          path: ${{ runner.temp }}/evidence
